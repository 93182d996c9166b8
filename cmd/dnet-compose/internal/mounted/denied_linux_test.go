package mounted

import (
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestChangeInAClosedDirectoryIsDenied(t *testing.T) {
	for script, isOutdated := range map[string]bool{
		"touch conf/closed/a":        false,
		"echo 2 >conf/other":         false,
		"echo 2 >conf/closed/sub/b":  true,
		"echo new >conf/closed/next": true,
	} {
		p := newPair(t)
		p.sh(p.project, "mkdir -p conf/closed/sub; echo 1 | tee conf/other conf/closed/a conf/closed/sub/b")
		p.copy("conf", "")
		p.sh(p.project, script)
		p.sh(p.host, "chmod 0 conf/closed")
		t.Cleanup(func() { p.sh(p.host, "chmod 700 conf/closed") })

		var report Report
		var err error
		p.check(kerneltest.WithoutCapabilities(func() { report, err = p.store.Scan(p.newQuery(p.host, "conf", nil)) }))
		p.check(err)
		tree := report.Trees[filepath.Join(p.host, "conf")]
		report.Trees["conf"] = tree

		denied := Compare(p.scan(p.project, "conf", nil), &report, "conf").Denied
		if (len(denied.Update) == 1) != isOutdated || len(denied.Update)+len(denied.CompareThere) != 1 {
			t.Errorf("after %q, the login is denied %+v", script, denied)
		}
		if removed := tree.listRemoved(); len(removed) > 0 {
			t.Errorf("%q count as deleted on the host", removed)
		}
	}
}
