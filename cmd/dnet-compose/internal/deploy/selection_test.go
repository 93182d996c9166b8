package deploy

import (
	"errors"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

const forgottenFlags = "the last deployment had --file prod.yaml and --env-file prod.env, but this command has --file compose.yaml and no --env-file; " +
	"to make every command use the deployed files, add to compose.hosts:\n  project: file prod.yaml\n  project: env-file prod.env"

// withFlags runs a test on a shop that was deployed with flags, which the following commands lack. They have another password.
func withFlags(t *testing.T, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.laptop.files = []string{"prod.yaml"}
		s.useEnvFile("prod.env")
		s.succeeds("up")
		s.usePassword("second")
		s.succeeds("up")

		s.laptop.files = []string{"compose.yaml"}
		s.useEnvFile("")
		s.usePassword("development")
		test(s)
	})
}

func TestForgottenFlags(t *testing.T) {
	withFlags(t, func(s *fakeSite) {
		s.keepsContainers("a forgotten flag", func() {
			s.fails("up", forgottenFlags, "add --yes")
			for _, line := range []string{"run db", "start", "restart", "create --yes", "scale --yes web=2"} {
				s.fails(line, strings.ReplaceAll(forgottenFlags, "\n  ", "\n"))
			}
		})
		if output := s.succeeds("ps", "note: "+forgottenFlags); strings.Contains(output, " up") {
			s.t.Errorf("ps advises up:\n%s", output)
		}

		s.succeeds("rollback db")
		s.via("host1", func() { s.succeeds("restart web") })

		s.succeeds("up --yes")
		s.succeeds("restart") // the files without flags are now the deployed ones
	})
}

func TestFilesThatLinesSelectNeedNoQuestion(t *testing.T) {
	withFlags(t, func(s *fakeSite) {
		s.laptop.selection.UsedLines.Files = []string{"compose.yaml"}
		s.fails("up", "had --env-file prod.env, but this command has no --env-file")

		s.useEnvFile("new.env")
		s.laptop.selection.UsedLines.EnvFiles = s.laptop.selection.Options.EnvFiles
		s.succeeds("up")

		s.laptop.selection.Target = "staging" // its file was copied with the name
		s.fails("up", "had no --target, but this command has --target staging")
	})
}

func TestTaskNeedsOnlyTheEnvFiles(t *testing.T) {
	withFlags(t, func(s *fakeSite) {
		s.place(strings.Replace(shop, "services:", "services:\n  task: {image: app}", 1), s.lines)
		s.useEnvFile("prod.env")
		s.fails("run task", "project: file prod.yaml") // it is in the file for development

		s.laptop.files = []string{"prod.yaml", "tasks.yaml"}
		s.laptop.selection.Files = s.laptop.files
		s.laptop.namesFiles = true
		s.succeeds("run task")
		s.fails("run db", "--file tasks.yaml")

		s.useEnvFile("")
		s.fails("run task", "project: env-file prod.env")
	})
}

func TestEnvFileOutsideTheCheckout(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.useEnvFile("../secrets/prod.env")
		s.succeeds("up")

		s.useEnvFile("../../../tmp/job-7/prod.env")
		s.succeeds("restart")

		s.useEnvFile("prod.env")
		s.fails("restart", "--env-file ../secrets/prod.env")
	})
}

func TestDownAsksBeforeItDeletesVolumes(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place("services: {db: {image: app, volumes: ['rows:/data']}}\nvolumes: {rows: {}}", "host1;host3 db")
		s.succeeds("up")

		s.isTerminal = true
		s.keepsContainers("a declined question", func() { s.fails("down --volumes", "nothing has changed") })
		s.succeeds("down --volumes --dry-run", "would ask: This deletes the data of project app: app_rows on host3. Go on?")

		s.isTerminal = false
		s.succeeds("down --volumes")
	})
}

func TestGitFailureAsksAndKeepsTheCommit(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.commit = "first"
		s.succeeds("up")

		s.commit = ""
		s.gitError = errors.New("dubious ownership")
		s.fails("up")
		s.succeeds("up --dry-run", "Git cannot read this checkout (dubious ownership)")
		s.succeeds("up --yes")

		s.gitError = nil
		s.ancestry = map[string]mounted.Ancestry{"first": mounted.CommitMissing}
		s.succeeds("up --dry-run", "does not contain the deployed commit first")
	})
}
