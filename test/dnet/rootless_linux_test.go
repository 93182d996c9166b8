package dnet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// ordinary makes a home for a user who is not root, and has the user type what comes on the standard input.
const ordinary = `set -eu
mount -t proc proc /proc
mount -t tmpfs tmpfs /srv
mkdir -m 700 /srv/home /srv/runtime
mkdir /srv/bin
echo nameserver 127.0.0.53 >/srv/resolv.conf
mount --make-rprivate /
mount --bind /srv/resolv.conf /etc/resolv.conf
cp $PROGRAMS/dnet $PROGRAMS/dnetd /srv/bin
chown -R 1000:1000 /srv/home /srv/runtime
mkdir -p /dev/net
mount -t tmpfs tmpfs /dev/net
mknod -m 666 /dev/net/tun c 10 200
cd /srv/home
exec setpriv --reuid 1000 --regid 1000 --clear-groups env -i PATH=/srv/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/srv/home XDG_RUNTIME_DIR=/srv/runtime sh -eu`

// TestRootless types the page for ordinary users: they have a daemon, containers, names and published ports, and containers go on
// without the daemon.
func TestRootless(t *testing.T) {
	beside(t, 1)
	if _, err := exec.LookPath("pasta"); err != nil {
		t.Fatalf("%v; scripts/install-deps tests installs it", err)
	}
	l := kerneltest.NewLan(t)
	l.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	page, err := os.ReadFile("../../docs/guides/rootless.md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, block := range strings.Split(string(page), "```sh\n")[1:] {
		commands, _, _ := strings.Cut(block, "```")
		blocks = append(blocks, commands)
	}
	log := &kerneltest.Log{}
	in := typist(t, l.Host, log)
	want := func(commands string, lines ...string) {
		t.Helper()
		if _, err := fmt.Fprintln(in, commands); err != nil {
			t.Fatal(err)
		}
		(&machine{t: t}).await("an answer", func() error {
			for _, line := range lines {
				if !strings.Contains(log.String(), line+"\n") {
					return fmt.Errorf("no line %q", line)
				}
			}
			return nil
		}, log)
	}
	want("echo hello from user $(id -u) >index.html\n"+blocks[0]+"daemon=$!; until dnet network ls 2>/dev/null; do sleep 0.1; done; echo there", "there")
	want(blocks[1]+"dnet run -- ip -o link | grep -c eth0; dnet port web", "web", "hello from user 1000", "1", "80/tcp -> 0.0.0.0:8080")
	ask := func() error {
		return kerneltest.Do(l.Remote, func() error {
			out, err := exec.Command("curl", "--silent", "--max-time", "2", "http://"+kerneltest.HostIPv4+":8080/").Output()
			if err == nil && string(out) != "hello from user 1000\n" {
				err = errors.New(string(out))
			}
			return err
		})
	}
	(&machine{t: t}).await("the published port", ask, log)
	outside := t.TempDir()
	if err := os.WriteFile(filepath.Join(outside, "index.html"), []byte("from outside\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	start(t, l.Remote, "busybox", "httpd", "-f", "-p", "81", "-h", outside)
	want("nsenter -t $(cat /srv/runtime/dnet/namespaces) -U -n --preserve-credentials ip link | grep -o 'qlen 32767'", "qlen 32767")
	want("kill -9 $daemon; dnet run true || echo gone", "gone")
	want("nsenter -t $(cat /srv/runtime/dnet/namespaces) -U -n --preserve-credentials curl -s http://172.17.0.2/ && echo goes on", "goes on")
	want(blocks[0]+"daemon=$!; until dnet network ls 2>/dev/null; do sleep 0.1; done; dnet run -- curl --silent --retry 5 --retry-connrefused http://"+kerneltest.RemoteIPv4+":81/; dnet rm -f web; echo removed",
		"from outside", "removed")
	want("kill $daemon; until [ ! -e /srv/runtime/dnet/namespaces ]; do sleep 0.5; done; echo all ended", "all ended")
}

// typist returns where the ordinary user types.
func typist(t *testing.T, host string, log *kerneltest.Log) *os.File {
	t.Helper()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("sh", "-c", ordinary)
	c.Stdin, c.Stdout, c.Stderr, c.Env = from, log, log, append(os.Environ(), "PROGRAMS="+filepath.Dir(program(t)))
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS} // all ends with it
	err = kerneltest.Do(host, c.Start)
	_ = from.Close()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = to.Close(), c.Process.Kill()
		_ = c.Wait() // it was killed
	})
	return to
}
