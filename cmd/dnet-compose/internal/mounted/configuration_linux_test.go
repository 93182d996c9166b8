package mounted

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadTracking(t *testing.T) {
	const files = `mkdir -p conf/sub uploads data; touch site.conf local.conf conf/a conf/sub/b conf/cache uploads/.gitkeep data/rows; `

	for script, want := range map[string]string{
		files + "git init -q; git add site.conf conf/a conf/sub uploads": "{map[conf:[a sub/b] site.conf:[.]] true [conf/cache data local.conf]}",
		files: "{map[local.conf:[.] site.conf:[.]] false []}",
	} {
		directory := t.TempDir()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = directory
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatal(err, string(out))
		}

		var roots []string
		for name := range strings.FieldsSeq("site.conf local.conf conf uploads data missing") {
			roots = append(roots, filepath.Join(directory, name))
		}
		if got := strings.ReplaceAll(fmt.Sprint(ReadTracking(t.Context(), directory, roots)), directory+"/", ""); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
