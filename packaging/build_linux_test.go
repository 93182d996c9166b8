package packaging

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestBuildSettings runs scripts/go-settings on simulated machines with two processors. It fakes them in a private mount
// namespace.
func TestBuildSettings(t *testing.T) {
	kerneltest.RequireRoot(t)
	const script = `mount -t tmpfs tmpfs /proc; mount -t tmpfs tmpfs /sys; mkdir -p /proc/self /sys/fs/cgroup/a/b /sys/fs/cgroup/memory/c
		echo "MemAvailable: $(($0 * 1024)) kB" >/proc/meminfo; printf '4:memory:/c\n3:cpu:/\n0::/a/b\n' >/proc/self/cgroup
		echo max >/sys/fs/cgroup/a/b/memory.max; [ -z "${1:-}" ] || echo $((700 << 20)) >"/sys/fs/cgroup/$1"
		nproc() { echo 2; }; unset GOGC GOFLAGS GOTMPDIR TMPDIR
		. ../scripts/go-settings; echo "${GOGC:-default} ${GOFLAGS%%-buildvcs*}${GOTMPDIR:-}"`
	for machine, want := range map[string]string{
		"8000": "1200", "2000": "default /var/tmp", "400": "default -p=1 /var/tmp",
		"8000 a/memory.max": "default -p=1 /var/tmp", "8000 memory/c/memory.limit_in_bytes": "default -p=1 /var/tmp",
	} {
		cmd := exec.Command("unshare", append([]string{"--mount", "--propagation=private", "sh", "-euc", script}, strings.Fields(machine)...)...)
		if got := strings.TrimSpace(output(t, cmd)); got != want {
			t.Errorf("%s: got %q, want %q", machine, got, want)
		}
	}
}
