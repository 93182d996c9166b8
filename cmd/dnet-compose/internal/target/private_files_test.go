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

	directory := t.TempDir()
	for name, text := range map[string]string{
		"compose.yaml":          services,
		"compose.hosts":         "project: env-file live.env\na web",
		"compose.staging.hosts": "project: name test\nproject: directory /srv/test\nproject: env-file test.env\nb web",
		"compose.demo.hosts":    "project: name missing\nproject: directory /srv/missing\nproject: env-file missing.env\nproject: file demo.yaml\nc web",
		"demo.yaml":             `{services: {web: {image: "${TAG:?}", env_file: [{path: demo.vars}]}}, secrets: {key: {file: keys/demo}}}`,
		"live.env":              "STAGE=live",
		"test.env":              "STAGE=test",

		".env": "", "common.env": "", "live.vars": "", "test.vars": "", "demo.vars": "", "keys/live": "", "keys/test": "", "keys/demo": "",
	} {
		path := filepath.Join(directory, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	s, err := Select(Flags{Target: "staging", Directory: directory})
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := composefile.Load(t.Context(), []string{filepath.Join(directory, "compose.yaml")}, directory, s.Options)
	if err != nil {
		t.Fatal(err)
	}

	const want = ".env demo.vars keys/demo keys/live live.env live.vars"
	if got := strings.ReplaceAll(strings.Join(s.ListOthersFiles(t.Context(), loaded), " "), directory+"/", ""); got != want {
		t.Errorf("the files of others are %s, want %s", got, want)
	}
}
