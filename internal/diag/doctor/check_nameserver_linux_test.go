package doctor_test

import (
	"os"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestDanglingResolvConf(t *testing.T) {
	h := diagtest.NewHost(t)
	path := h.Options().ResolvConf
	fixture.OK(t, os.Remove(path))
	fixture.OK(t, os.Symlink("gone.conf", path))

	if found := h.Examine(t)["resolv-conf"]; !diagtest.HasFinding(found, httpapi.LevelWarning, `is a link to "gone.conf", which does not exist`) {
		t.Errorf("doctor says %+v", found)
	}
}
