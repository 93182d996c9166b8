package mounted

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindCommit(t *testing.T) {
	const script = `export GIT_CONFIG_GLOBAL=/dev/null
		git init -q full; cd full; mkdir app
		for version in 1 2 3; do
			echo $version >app/file; git add app; git -c user.name=a -c user.email=a@example.com commit -qm $version
			git rev-parse HEAD
		done
		git reset -q --hard HEAD~; git clone -q --depth 1 "file://$PWD" ../shallow`

	top := t.TempDir()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = top
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	commits := strings.Fields(string(out))

	for _, test := range []struct {
		directory, commit string
		want              Ancestry
	}{
		{"full", commits[0], CommitIncluded},
		{"full/app", commits[1], CommitIncluded},
		{"full", commits[2], CommitMissing},
		{"full", strings.Repeat("a", 40), CommitMissing},
		{"full", "--all", CommitUnknown},
		{"full", "", CommitUnknown},
		{"shallow", commits[1], CommitIncluded},
		{"shallow", commits[0], CommitBeyondHistory},
		{".", commits[0], CommitUnknown},
	} {
		if got, err := FindCommit(t.Context(), filepath.Join(top, test.directory), test.commit); got != test.want || err != nil {
			t.Errorf("%s in %s: got %d and %v, want %d", test.commit, test.directory, got, err, test.want)
		}
	}
}
