package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

func TestNoteOneMember(t *testing.T) {
	member, administrator, worker := httpapi.Host{Store: true}, httpapi.Host{}, httpapi.Host{Worker: true}
	for name, test := range map[string]struct {
		// before lists the cluster's hosts before the command, which removes the first of them.
		before []httpapi.Host
		want   string
	}{
		"two of three remain":     {[]httpapi.Host{member, member, member}, "dnet cluster recover"},
		"a worker cannot step in": {[]httpapi.Host{member, member, member, worker}, "only one etcd member"},
		"one remains":             {[]httpapi.Host{member, member, worker}, "dnet cluster backup"},
		"another steps in":        {[]httpapi.Host{member, member, member, administrator}, ""},
		"there was only one":      {[]httpapi.Host{administrator, member}, ""},
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		newApp(Options{Stdout: file, Stderr: file, Getenv: func(string) string { return "" }}).warnIfOneMemberRemains(test.before, test.before[1:])
		_ = file.Close() // its content is read below
		out, err := os.ReadFile(file.Name())
		if err != nil || !strings.Contains(string(out), test.want) || (test.want == "") != (len(out) == 0) {
			t.Errorf("%s: the note is %q, want %q: %v", name, out, test.want, err)
		}
	}
}
