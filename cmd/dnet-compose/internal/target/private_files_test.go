package target

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/composefile"
)

func TestListOthersFiles(t *testing.T) {
	const services = `{services: {web: {image: x, env_file: [common.env, "${STAGE:?}.vars"], secrets: [key]}}, secrets: {key: {file: "keys/${STAGE}"}}}`

	directory := writeFiles(t, map[string]string{
		"compose.yaml":          services,
		"compose.hosts":         "project: env-file live.env\na web",
		"compose.staging.hosts": "project: name test\nproject: directory /srv/test\nproject: env-file test.env\nb web",
		"compose.demo.hosts":    "project: name missing\nproject: directory /srv/missing\nproject: env-file missing.env\nproject: file demo.yaml\nc web",
		"demo.yaml":             `{services: {web: {image: "${TAG:?}", env_file: [{path: demo.vars}]}}, secrets: {key: {file: keys/demo}}}`,
		"live.env":              "STAGE=live",
		"test.env":              "STAGE=test",

		".env": "", "common.env": "", "live.vars": "", "test.vars": "", "demo.vars": "", "keys/live": "", "keys/test": "", "keys/demo": "",
	})

	wantOthersFiles(t, directory, ".env demo.vars keys/demo keys/live live.env live.vars")
}

// A mount of a directory shows a link's target, so the other target's file must also be listed by that name. A file that both
// targets use is not listed, even if one of them reaches it through a link.
func TestOthersFilesBehindLinks(t *testing.T) {
	directory := writeFiles(t, map[string]string{
		"compose.yaml":          `{services: {web: {image: x, env_file: ["${STAGE}.vars"], secrets: [key]}}, secrets: {key: {file: "keys/${STAGE}"}}}`,
		"compose.hosts":         "project: env-file live.env\na web",
		"compose.staging.hosts": "project: name test\nproject: directory /srv/test\nproject: env-file test.env\nb web",
		"config/live":           "STAGE=live",
		"test.env":              "STAGE=test",

		"common.vars": "", "vault/production": "", "vault/test": "",
	})
	for link, target := range map[string]string{
		"keys": "vault", "vault/live": "production", "live.env": "config/live", "live.vars": "common.vars", "test.vars": "common.vars",
	} {
		if err := os.Symlink(target, filepath.Join(directory, link)); err != nil {
			t.Fatal(err)
		}
	}

	wantOthersFiles(t, directory, "config/live keys/live live.env vault/production")
}

// writeFiles returns a new directory with the given files.
func writeFiles(t *testing.T, files map[string]string) string {
	directory := t.TempDir()
	for name, text := range files {
		path := filepath.Join(directory, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	return directory
}

// wantOthersFiles checks which files of a directory the target "staging" must keep from its hosts.
func wantOthersFiles(t *testing.T, directory, want string) {
	t.Helper()

	s, err := Select(Flags{Target: "staging", Directory: directory})
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := composefile.Load(t.Context(), []string{filepath.Join(directory, "compose.yaml")}, directory, s.Options)
	if err != nil {
		t.Fatal(err)
	}

	if got := strings.ReplaceAll(strings.Join(s.ListOthersFiles(t.Context(), loaded), " "), directory+"/", ""); got != want {
		t.Errorf("the files of others are %s, want %s", got, want)
	}
}
