package dockerapi

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/runtimes/docker/private"
)

const (
	// systemdRuntime exists if systemd is the init system (sd_booted(3)).
	systemdRuntime = "/run/systemd/system"
	systemctlTime  = 2 * time.Second
)

// progress finds out whether a dockerd that got its socket from a service manager accepts connections yet. If dockerd gets
// SIGTERM before that point, it completes its start, and then exits without accepting any connection.
func progress(ctx context.Context, pid int, socket string) state {
	if _, accepted := findDescriptor([]int{pid}, socketsAt(socket, connected)); accepted {
		return serving
	}
	if s := unitState(ctx, pid); s != unknown {
		return s
	}
	for d := range descriptors(pid) {
		if private.StartHasEnded(d.link, d.target) {
			return serving
		}
	}
	return starting
}

// unitState asks systemd whether dockerd has reported that it is ready. The result is unknown unless pid is the main process of
// docker.service, and that unit has Type=notify.
func unitState(ctx context.Context, pid int) state {
	if _, err := os.Stat(systemdRuntime); err != nil {
		return unknown
	}
	ctx, cancel := context.WithTimeout(ctx, systemctlTime)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=MainPID,Type,SubState", "docker.service").Output()
	lines := strings.Fields(string(out))
	switch {
	case err != nil, !slices.Contains(lines, "MainPID="+strconv.Itoa(pid)), !strings.Contains(string(out), "Type=notify"):
		return unknown
	case slices.Contains(lines, "SubState=start"):
		return starting
	case strings.Contains(string(out), "SubState=stop"):
		return stopped
	}
	return serving
}
