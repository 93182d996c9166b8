package rootless

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A confined job has its user's ID, so only its user namespace tells it from the daemon.
func TestServerRefusesAnotherUserNamespace(t *testing.T) {
	if err := exec.Command("unshare", "--map-root-user", "python3", "-V").Run(); err != nil {
		t.Skipf("needs user namespaces and python3: %v", err)
	}

	dir := t.TempDir()
	server, err := serveSockets(dir, os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // the test has ended

	const client = `
import socket, sys
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[1])
try:
    s.send(bytes([socket.AF_INET, socket.SOCK_STREAM]))
    print(len(socket.recv_fds(s, 1, 1)[1]))
except ConnectionError:
    print(0)`
	for want, prefix := range map[string][]string{"1": {"env"}, "0": {"unshare", "--map-root-user"}} {
		out, err := exec.Command(prefix[0], append(prefix[1:], "python3", "-c", client, filepath.Join(dir, socketsFile))...).CombinedOutput()
		if got := strings.TrimSpace(string(out)); got != want {
			t.Errorf("%q: got %q sockets, %v; want %s", prefix, got, err, want)
		}
	}
}
