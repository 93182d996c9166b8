package dnet

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// get returns which container answers at a port of the host, or at its own address; empty if none does.
func (m *machine) get(address string) string {
	answer, err := kerneltest.Ask(m.host, "tcp", address, 3*time.Second)
	if err != nil {
		return ""
	}
	name, _, _ := strings.Cut(answer, " ")
	return name
}

func (m *machine) publish(container, port string) {
	m.t.Helper()
	m.dnet("container", "create", container, "--publish", port+":80")
	m.dnet("network", "connect", "web", container)
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", container), container, 80)
}

func (m *machine) records() string {
	return filepath.Join(m.folder, "data", "network", "files", "local-kv.db")
}

// TestLostRecords: containers whose records are lost stay connected, get nothing that comes for others,
// and can be removed by one command.
func TestLostRecords(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	m.publish("old", "8080")
	if got := m.get("127.0.0.1:8080"); got != "old" {
		t.Fatalf("port 8080 leads to %q", got)
	}
	before := "old"
	for _, loss := range []struct {
		name string
		lose func(string) error
	}{{"moved aside", os.Remove}, {"emptied", func(path string) error { return os.Truncate(path, 0) }}} {
		name := loss.name
		m.stop(syscall.SIGKILL)
		if err := loss.lose(m.records()); err != nil {
			t.Fatal(err)
		}
		m.start()
		id := regexp.MustCompile(`dnet repair --controller ([0-9a-f]{12})`).FindStringSubmatch(m.daemon.log.String())
		if id == nil {
			t.Fatalf("%s: the log does not say how to go on:\n%s", name, m.daemon.log)
		}
		if got := m.get("127.0.0.1:8080"); got != "" {
			t.Errorf("%s: port 8080 still leads to %q\n%s", name, got, m.daemon.log)
		}
		if got := m.get("10.9.0.2:80"); got != before {
			t.Errorf("%s: the container has lost its network: %q", name, got)
		}
		if out := m.dnet("repair", "--controller", id[1], "--dry-run"); !strings.Contains(out, "delete link br-") {
			t.Errorf("%s: the dry run prints\n%s", name, out)
		}
		m.dnet("repair", "--controller", id[1])
		if links := run(t, m.host, "ip", "-brief", "link"); strings.Count(links, "br-") != 0 || strings.Contains(links, "veth") {
			t.Errorf("%s: there is still\n%s", name, links)
		}
		m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
		before = strings.ReplaceAll(name, " ", "-")
		m.publish(before, "8080")
		if got := m.get("127.0.0.1:8080"); got != before {
			t.Errorf("%s: the new container's port leads to %q", name, got)
		}
	}
	m.refuses(2, []string{"is this one"}, "repair", "--controller", regexp.MustCompile(`controller=([0-9a-f]{12})`).FindStringSubmatch(m.daemon.log.String())[1])
	m.refuses(2, []string{"12-digit id"}, "repair", "--controller", "web")
}

// TestDamagedRecord: it is set aside, and what was its is removed; the rest works.
func TestDamagedRecord(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	m.publish("hit", "8080")
	m.publish("spared", "8081")
	endpoint := m.dnet("endpoint", "ls", "-q", "--filter", "container=hit")
	m.stop(syscall.SIGKILL)
	damage(t, m.records(), endpoint)
	m.start()
	if log := m.daemon.log.String(); !strings.Contains(log, "damaged") || !strings.Contains(log, endpoint) {
		t.Errorf("the log says nothing of it:\n%s", log)
	}
	if got := m.get("127.0.0.1:8080"); got != "" {
		t.Errorf("the port of the lost endpoint leads to %q", got)
	}
	if got := m.get("127.0.0.1:8081"); got != "spared" {
		t.Errorf("the other port leads to %q", got)
	}
	m.dnet("network", "connect", "web", "hit")
	if got := m.get("127.0.0.1:8080"); got != "hit" {
		t.Errorf("connected again, the port leads to %q", got)
	}
}

// damage changes a byte in the one record whose key has the id.
func damage(t *testing.T, file, id string) {
	t.Helper()
	db, err := bbolt.Open(file, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	hits := 0
	err = db.Update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte("libnetwork"))
		key := []byte("endpoint/" + id)
		found, value := bucket.Cursor().Seek(key)
		if !strings.HasPrefix(string(found), string(key)) {
			return nil
		}
		hits++
		return bucket.Put(append([]byte{}, found...), append([]byte{'x'}, value[1:]...))
	})
	if err != nil || hits != 1 {
		t.Fatalf("damaged %d records: %v", hits, err)
	}
}

// TestReadOnlyDisk: the daemon starts, shows what there is, and changes nothing until it can write.
func TestReadOnlyDisk(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	data := filepath.Join(m.folder, "data")
	run(t, m.host, "mkdir", data)
	if err := syscall.Mount("tmpfs", data, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // before that of the machine
		m.stop(syscall.SIGTERM)
		m.arguments = []string{"--shutdown-clean"}
		m.start()
		m.stop(syscall.SIGTERM)
		if err := syscall.Unmount(data, 0); err != nil {
			t.Error(err)
		}
	})
	m.start()
	m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	m.publish("one", "8080")
	m.stop(syscall.SIGKILL)
	remount := func(flags uintptr) {
		if err := syscall.Mount("tmpfs", data, "tmpfs", syscall.MS_REMOUNT|flags, ""); err != nil {
			t.Fatal(err)
		}
	}
	remount(syscall.MS_RDONLY)
	m.start()
	if out := m.dnet("ps"); !strings.Contains(out, "one") {
		t.Errorf("dnet ps shows\n%s", out)
	}
	if got := m.get("127.0.0.1:8080"); got != "one" {
		t.Errorf("port 8080 leads to %q", got)
	}
	names := exec.Command("nsenter", "--net="+m.dnet("sandbox", "key", "one"), "dig", "+short", "+time=2", "@127.0.0.11", "one")
	if out, err := names.Output(); strings.TrimSpace(string(out)) != "10.9.0.2" {
		t.Errorf("the container's name is %q: %v", out, err)
	}
	if out, err := m.try("container", "create", "two"); err == nil || !strings.Contains(out, "must be writable") {
		t.Errorf("on a read-only disk: %v, %s", err, out)
	}
	remount(0)
	m.dnet("container", "create", "two")
	m.dnet("container", "rm", "two")
}

// TestPortTakenWhileTheDaemonIsAway: the container's other ports are held again at once, and that one
// by a repair once it is free.
func TestPortTakenWhileTheDaemonIsAway(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "web")
	m.dnet("container", "create", "one", "--publish", "8080:80", "--publish", "8090:80")
	m.dnet("network", "connect", "web", "one")
	listen := func(port string) (listener net.Listener, err error) {
		err = kerneltest.Do(m.host, func() (err error) {
			listener, err = net.Listen("tcp4", "0.0.0.0:"+port)
			return err
		})
		return listener, err
	}
	m.stop(syscall.SIGKILL)
	other, err := listen("8080")
	if err != nil {
		t.Fatal(err)
	}
	m.start()
	if listener, err := listen("8090"); err == nil {
		_ = listener.Close() // it had no client
		t.Errorf("port 8090 is published, and another program can have it\n%s", m.daemon.log)
	}
	if count := strings.Count(m.daemon.log.String(), "0.0.0.0:8080: port is already allocated"); count != 1 {
		t.Errorf("the log names the port %d times\n%s", count, m.daemon.log)
	}
	if err := kerneltest.CloseListener(other); err != nil {
		t.Fatal(err)
	}
	for range 2 { // more repairs hold no more
		m.dnet("repair")
		if listener, err := listen("8080"); err == nil {
			_ = listener.Close() // it had no client
			t.Errorf("after the repair, port 8080 is still free\n%s", m.daemon.log)
		}
	}
	m.dnet("container", "rm", "--force", "one")
	listener, err := listen("8080")
	if err != nil {
		t.Fatalf("the port of a container that is gone: %v", err)
	}
	_ = listener.Close() // it had no client
}
