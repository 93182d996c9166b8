package scenario

import (
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// mountDisk puts the daemon's data directory on a disk before the host first boots, if the host is to have one.
func (h *host) mountDisk() (err error) {
	if h.Disk && h.disk == nil {
		h.disk, err = testhost.MountDisk(filepath.Join(h.dir(), "libnetwork"))
	}
	return err
}

// shutDown stops the daemon, and writes what it has not synced.
func (h *host) shutDown() error {
	if err := h.stop(false); err != nil || h.disk == nil {
		return err
	}
	return h.disk.Sync()
}

// cutPower kills the host's processes. A disk loses what was not synced.
func (h *host) cutPower() error {
	if h.disk == nil {
		return h.server.PowerOff()
	}
	h.server.Unplug()
	return h.disk.CutPower(h.server.PowerOff)
}

// TestDiskFaults changes the cluster while the disk of its first etcd leader hangs. Then all hosts lose power at once.
func TestDiskFaults(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	office := model.Policy{Name: "office", Network: "shop", Host: 2, From: []string{model.Office, "app=a"}}
	playWritten(t, []model.Host{{Disk: true}, {Disk: true}, {Disk: true}}, []model.Step{
		secretNet, web, backend("a", 1), backend("b", 2),
		model.Outage{Host: 1, Fault: model.DiskHangs}, model.Remove{Step: backend("b", 2)}, backend("c", 3), office, model.Recover{},
		model.Reboot{PowerLoss: true},
	}, newOptions(t))
}
