package deploy

import (
	"fmt"
)

// releaseScenario is a project behind nginx, and the commands that change it.
type releaseScenario struct {
	name string
	// app and db are further keys of those services, and others are further services. The application uses SQLite if sqlite is true.
	app, db, others string
	sqlite          bool
	// variables apply to all commands, including the first "up". Each command consists of further variables and a verb.
	variables string
	commands  []string
	// version is what the application answers after the last command, if that is a good release.
	version string
	// isLossless is true if dnet compose must lose no request of a patient client, whatever plain Compose loses.
	isLossless bool
	// mayBreakPlain is true if plain Compose sometimes leaves the site down. dnet compose must still succeed.
	mayBreakPlain bool
}

const (
	appCheck = `healthcheck: {test: "wget -qO- 127.0.0.1/health", interval: 2s, retries: 2, start_period: 10s}`
	dbCheck  = `healthcheck: {test: "pg_isready -h 127.0.0.1", interval: 5s}`
)

func listReleaseScenarios() []releaseScenario {
	const (
		migration   = "TAG=2 SCHEMA=2 "
		newLayout   = "TAG=2 SQLITE=/data/new/db BEFORE='test -d /data/new || mv /data/old /data/new' "
		job         = `migrate: {<<: *app, command: [sh, -c, "python3 /app.py; sleep 3"], volumes: ["data:/data"]}`
		waitsForJob = "depends_on: {migrate: {condition: service_completed_successfully}}"
	)

	return []releaseScenario{
		{name: "application", commands: []string{"TAG=2 compose up -d"}, version: "2", isLossless: true},
		{name: "database", db: dbCheck, commands: []string{"DB=2 compose up -d"}, version: "1", isLossless: true},
		{name: "proxy", commands: []string{"PROXY=2 compose up -d"}, version: "1", isLossless: true},
		// Plain Compose restarts all containers at once, and sometimes leaves the site down.
		{name: "restart", db: dbCheck, commands: []string{"compose restart"}, version: "1", isLossless: true, mayBreakPlain: true},
		{name: "proxy and application", commands: []string{"TAG=2 PROXY=2 compose up -d"}, version: "2", isLossless: true},
		{name: "application and database", db: dbCheck, commands: []string{"TAG=2 DB=2 compose up -d"}, version: "2", isLossless: true},
		{name: "all three", db: dbCheck, commands: []string{"TAG=2 DB=2 PROXY=2 compose up -d"}, version: "2", isLossless: true},
		{name: "slow database", commands: []string{"TAG=2 DB_DELAY=42 compose up -d"}, version: "2"},
		{name: "warm-up", app: appCheck, commands: []string{"TAG=2 WARMUP=4 compose up -d"}, version: "2", isLossless: true},
		{name: "bad import", app: appCheck, sqlite: true, commands: []string{"TAG=2 MODULE=missing compose up -d"}, isLossless: true},
		{name: "ignored stop signal", variables: "EXEC=", commands: []string{"TAG=2 compose up -d"}, version: "2", isLossless: true},
		{
			name: "migration job", app: waitsForJob, others: job, sqlite: true,
			commands: []string{migration + "compose up -d"}, version: "2", isLossless: true,
		},
		{name: "slow migration", app: appCheck, commands: []string{migration + "MIGRATION=25 compose up -d"}, version: "2"},
		{name: "failed migration", commands: []string{migration + "AFTER='exit 1' compose up -d", migration + "compose up -d"}, version: "2"},
		{
			name: "renamed directory", sqlite: true,
			commands: []string{newLayout + "BEFORE='mv /data/old /data/new; exit 1' compose up -d", newLayout + "compose up -d"}, version: "2",
		},
	}
}

// composeFile returns the scenario's Compose file, with nginx at a port.
func (s releaseScenario) composeFile(port int) string {
	const file = `
x-app: &app
  image: "app:${TAG:-1}"
  environment: {SCHEMA: "${SCHEMA:-1}", WARMUP: "${WARMUP:-0}", MIGRATION: "${MIGRATION:-0}", SQLITE: "%s"}
x-server: &server
  <<: *app
  command: [sh, -c, "${BEFORE:-true}; python3 /app.py; ${AFTER:-true}; ${EXEC-exec} gunicorn --bind :80 --threads 16 ${MODULE:-app}; exit"]
  %s
volumes: {data: {}}
services:
  proxy:
    image: nginx
    command: /usr/sbin/nginx -c /etc/proxy.conf
    stop_signal: SIGQUIT
    environment: {RELEASE: "${PROXY:-1}"}
    ports: ["%d:80"]
    depends_on: [app]
  app: {<<: *server, %s}
  %s
  %s
`
	if s.sqlite {
		return fmt.Sprintf(file, "${SQLITE:-/data/old/db}", `volumes: ["data:/data"]`, port, s.app, s.others, "")
	}

	db := `db: {image: postgres, command: [sh, -c, "sleep ${DB_DELAY:-0}; exec postgres -h '*' -F"], environment: {RELEASE: "${DB:-1}"}, volumes: ["data:/data"], `

	return fmt.Sprintf(file, "", "depends_on: [db]", port, s.app, s.others, db+s.db+"}")
}
