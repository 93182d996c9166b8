package systemd

import (
	"fmt"
	"testing"
)

const (
	scriptedProject = `services:
  app:
    image: nginx
    depends_on: [db]
  db:
    image: redis
    working_dir: /data
    volumes: ["data:/data"]
volumes:
  data:
`
	// upgradeScript prints how often it has run, which it counts in the database.
	upgradeScript = `set -e
docker compose -f stack.yml down >&2
docker compose -f stack.yml up -d --wait >&2
docker-compose -f stack.yml exec -T app sh -c 'printf "INCR upgrades\r\nQUIT\r\n" | nc db 6379' | tr -cd 0-9
`
	// projectUnit is a template, whose instance is the project's name.
	projectUnit = `[Service]
WorkingDirectory=/srv/%i
ExecStart=/usr/bin/docker compose -f stack.yml up
ExecStop=/usr/bin/docker compose -f stack.yml stop
`
)

// TestScriptsInUnits runs an unchanged script and unit for two copies of a project: "plain" has no compose.hosts, and "spread"
// has its database on the second host.
func TestScriptsInUnits(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker")
	c.installSSH(t)
	c.follow(t, "Install")
	first := c.hosts[0]
	first.Run(t, "dnet cluster add --yes host2; mkdir /srv/plain /srv/spread")

	for _, name := range []string{"plain", "spread"} {
		first.write(t, "/srv/"+name+"/stack.yml", []byte(scriptedProject))
		first.write(t, "/srv/"+name+"/upgrade", []byte(upgradeScript))
	}
	first.write(t, "/srv/spread/compose.hosts", []byte("host1 app\nhost2 db\n"))
	first.write(t, "/etc/systemd/system/project@.service", []byte(projectUnit))
	first.Run(t, "systemctl daemon-reload; cd /srv/spread; dnet compose -f stack.yml up")

	upgrade := func(name, prefix, wantCount string) {
		t.Helper()
		first.Run(t, fmt.Sprintf(`count=$(systemd-run --quiet --wait --pipe --working-directory /srv/%s %s sh upgrade)
			echo "the count is $count"; test "$count" = %s`, name, prefix, wantCount))
	}
	awaitRunning := func(want string) {
		t.Helper()
		first.Await(t, `list='docker ps --format {{.Names}}'; echo $($list | sort) / $(ssh host2 $list) | tee /run/state
			grep -qx '`+want+`' /run/state`)
	}

	upgrade("plain", "", "1")
	upgrade("spread", "dnet compose -f stack.yml with", "1")

	first.Run(t, "dnet setup compose")
	upgrade("plain", "", "2")
	upgrade("spread", "", "2")

	first.Run(t, "for name in plain spread; do docker compose -f /srv/$name/stack.yml stop; systemctl start project@$name; done")
	awaitRunning("plain-app-1 plain-db-1 spread-app-1 / spread-db-1")
	first.Run(t, "systemctl is-active project@spread; systemctl stop project@plain project@spread")
	awaitRunning("/")

	first.Run(t, "cd /srv/spread; docker compose -f stack.yml down; ssh host2 dnet cluster leave; apt-get purge -y libnetwork-dnet")
	upgrade("plain", "", "3")
}
