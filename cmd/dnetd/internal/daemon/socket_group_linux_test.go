package daemon

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// TestGroupOfPassedSocket starts the daemon's listeners again and again on one socket, as systemd does.
func TestGroupOfPassedSocket(t *testing.T) {
	kerneltest.RequireRoot(t)
	path := filepath.Join(t.TempDir(), "s")
	socket, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close() //nolint:errcheck // nothing to lose
	for _, step := range []struct {
		name, setting string
		// unit, unless 0, is the group that the systemd socket unit sets before the daemon starts.
		unit, want int
	}{
		{"no setting", "", 0, 0},
		{"a setting", "4242", 0, 4242},
		{"a restart", "4242", 0, 4242},
		{"another group", "4243", 0, 4243},
		{"the setting is removed", "", 0, 0},
		{"the unit's group", "", 7, 7},
		{"the setting beside it", "4242", 0, 4242},
		{"the unit's group again", "", 0, 7},
		{"the setting again", "4242", 0, 4242},
		{"the setting has moved to the unit", "", 8, 8},
	} {
		if step.unit != 0 {
			if err := os.Chown(path, 0, step.unit); err != nil {
				t.Fatal(err)
			}
		}
		file, err := socket.File()
		if err != nil {
			t.Fatal(err)
		}
		d := &daemon{config: new(configfile.File), log: slog.New(slog.DiscardHandler)}
		d.config.Dnet.SocketGroup = step.setting
		listeners, err := d.listen(t.Context(), []*os.File{file})
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		closeListeners(listeners)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, got, _ := fileowner.Of(info); got != step.want || (step.setting != "" && info.Mode()&socketMode != socketMode) {
			t.Errorf("%s: the socket has group %d and mode %s, want group %d", step.name, got, info.Mode(), step.want)
		}
	}
}
