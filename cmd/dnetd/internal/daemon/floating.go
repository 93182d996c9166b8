package daemon

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/engine"
)

// handOverTime is the total timeout for asking systemd whether the host is shutting down and for releasing the floating
// addresses.
const handOverTime = 5 * time.Second

// handOverFloating releases this host's floating addresses if the host or its networks are shutting down. Otherwise the
// kernel would keep answering for those addresses after the firewall and the tunnels have stopped. If only the daemon
// stops, the host keeps the addresses.
func (d *daemon) handOverFloating() {
	e := d.engine()
	if !slices.ContainsFunc(e.FloatingAddresses(), func(a engine.FloatingAddress) bool { return a.HostID == e.ID() || a.Routed }) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverTime)
	defer cancel()
	if !d.config.Dnet.ShutdownClean && !d.hostIsStopping(ctx) {
		return
	}
	if err := e.ReleaseFloatingAddresses(ctx); err != nil {
		d.log.Error("other hosts take the floating addresses only once this one is off", "error", err)
	}
}

// hostIsStopping reports whether the daemon runs under systemd and the system is shutting down.
func (d *daemon) hostIsStopping(ctx context.Context) bool {
	if d.notifier.socket == "" {
		return false
	}
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // ignore the error: systemctl exits non-zero in any state but "running"
	return strings.TrimSpace(string(state)) == "stopping"
}
