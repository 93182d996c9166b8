package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// checkRelease reports an upgrade that has not taken effect, as when the daemon still runs the old binary. The dnet CLI checks its own
// version, and adds the result to this check.
func (x *examination) checkRelease(context.Context, *engine.Engine) (out []complaint) {
	const restart = "restart the daemon: systemctl daemon-reload && systemctl restart dnet.service"
	program := x.options.Program
	if program == "" {
		return nil
	}
	if _, err := os.Stat(program); errors.Is(err, fs.ErrNotExist) {
		out = append(out, warn(restart, "the daemon runs %s, which is no longer installed", program))
	} else if process.RunsOther(os.Getpid(), program) {
		out = append(out, warn(restart, "the daemon runs version %s, and %s has been replaced since its start", x.options.Version, program))
	}
	dir := filepath.Dir(program)
	for _, p := range process.FindOutdated(dir, "dnet-store", "dnet-wireguard", "dnet-relay") {
		if x.cluster.Member || p.Deleted { // otherwise it belongs to another daemon
			out = append(out, warn(restart, "process %d runs another %s than the one in %s", p.PID, p.Name, dir))
		}
		_ = p.Close() // nothing was written
	}
	if hiding := hidingPackage("/"); len(hiding) > 0 {
		out = append(out, warn("delete that installation, as with make uninstall; then: systemctl reenable dnet.socket dnet.service && systemctl restart dnet.service",
			"upgrades of the package do not take effect, because it is hidden by %s", strings.Join(hiding, ", ")))
	}
	return out
}

// hidingPackage returns the files in /usr/local that the shell, dnet or systemd finds before the deb's or rpm's own files.
func hidingPackage(root string) (paths []string) {
	if _, err := os.Stat(filepath.Join(root, "/usr/libexec/dnet/dnetd")); err != nil {
		return nil
	}
	for _, pair := range []struct{ local, packaged string }{
		{"/usr/local/bin/dnet", "/usr/bin/dnet"},
		{"/usr/local/bin/dnetd", "/usr/libexec/dnet/dnetd"},
		{"/usr/local/lib/systemd/system/dnet.service", "/lib/systemd/system/dnet.service"},
	} {
		packaged, _ := os.Stat(filepath.Join(root, pair.packaged)) // a missing file is the same as no other
		if local, err := os.Stat(filepath.Join(root, pair.local)); err == nil && !os.SameFile(local, packaged) {
			paths = append(paths, pair.local)
		}
	}
	return paths
}
