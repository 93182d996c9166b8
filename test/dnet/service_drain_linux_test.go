package dnet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// echo serves at port 80 of a container: it says its name, and then each line again, until the client hangs up.
func echo(t testing.TB, namespace, name string) {
	t.Helper()
	converser(t, namespace, 80, name+"\n")
}

// call is an open connection to an echo.
type call struct {
	net.Conn
	lines *bufio.Reader
	by    string
}

func dialEcho(namespace, address string) (c call, err error) {
	err = kerneltest.Do(namespace, func() (err error) {
		c.Conn, err = net.DialTimeout("tcp", address, kerneltest.Limit)
		return err
	})
	if err != nil {
		return c, err
	}
	if err := c.SetDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		return c, err
	}
	c.lines = bufio.NewReader(c.Conn)
	line, err := c.lines.ReadString('\n')
	c.by = strings.TrimSpace(line)
	return c, err
}

func (c call) ask() error {
	if _, err := io.WriteString(c, "?\n"); err != nil {
		return err
	}
	_, err := c.lines.ReadString('\n')
	return err
}

// TestServiceDrain: a member that is drained gets nothing new, and its open connections go on until the time is over.
func TestServiceDrain(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "web.net")
	for _, name := range []string{"one", "two"} {
		m.connect("net", name, "--service", "web")
		echo(t, m.dnet("sandbox", "key", name), name)
	}
	m.connect("net", "client")
	client := m.dnet("sandbox", "key", "client")
	dial := func() call {
		t.Helper()
		c, err := dialEcho(client, "10.9.0.200:80")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	status := func(want string) {
		t.Helper()
		const format = `{{.Balance.Ready}} {{.Balance.Draining}}{{range .Balance.Members}} {{.State}}:{{.Connections}}{{end}}`
		if got := m.dnet("service", "inspect", "--format", format, "web.net"); got != want {
			t.Errorf("the service is %s, want %s", got, want)
		}
	}
	open := dial()
	for open.by != "one" {
		_ = open.Close()
		open = dial()
	}
	m.await("the end of other connections", func() error {
		got := m.dnet("service", "ls", "--network", "net")
		if !strings.Contains(strings.Join(strings.Fields(got), " "), "web net one two 2 0 1") {
			return errors.New(got)
		}
		return nil
	}, m.daemon.log)
	done := make(chan string, 1)
	go func() {
		out, err := m.try("service", "drain", "--for", "10m", "one")
		done <- fmt.Sprint(out, err)
	}()
	m.await("the beginning", func() error {
		if got := m.dnet("service", "inspect", "--format", "{{.Balance.Draining}}", "web.net"); got != "1" {
			return errors.New(got)
		}
		return nil
	}, m.daemon.log)
	status("1 1 draining:1 ready:0")
	for range 50 {
		c := dial()
		if c.by != "two" {
			t.Fatalf("a new connection goes to %s", c.by)
		}
		_ = c.Close()
	}
	if err := open.ask(); err != nil {
		t.Errorf("the open connection: %v", err)
	}
	m.dnet("service", "drain", "--for", "1s", "one") // replaces the deadline
	if _, err := open.lines.ReadString('\n'); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("after the time is over a client that waits gets %v", err)
	}
	if said := <-done; !regexp.MustCompile(`1 open connections, (10m0|9m\d+)s left`).MatchString(said) || !strings.Contains(said, "one.net: drained\n<nil>") {
		t.Errorf("it says %s", said)
	}
	status("1 0 drained:0 ready:0")
	m.dnet("service", "undrain", "one.net")
	status("2 0 ready:0 ready:0")
	start := time.Now()
	m.dnet("service", "drain", "--for", "2m", "two")
	if took := time.Since(start); took >= 2*time.Minute {
		t.Errorf("without connections it waited for the deadline, %v", took)
	}
	m.dnet("service", "disable", "one")
	if why := m.dnet("why", "client", "web:80"); !strings.Contains(why, `"one": disabled; "two": drained`) {
		t.Errorf("why says %s", why)
	}
	m.dnet("service", "drain", "--stop", "two")
	m.await("the backend in the client's rules", func() error {
		c, err := dialEcho(client, "10.9.0.200:80")
		if err != nil {
			return err
		}
		return c.Close()
	}, m.daemon.log)
	if c := dial(); c.by != "two" {
		t.Errorf("%s answers", c.by)
	}
	m.refuse("only containers can be service backends", "service", "drain", "web.net")
}

// TestServiceRolling replaces all members of a service twice while a client asks all the time. REQUESTS is how many requests
// there are to be at least, and CONNECTIONS how many are open at a time.
func TestServiceRolling(t *testing.T) {
	beside(t, 1)
	wanted, err := strconv.Atoi(os.Getenv("REQUESTS"))
	if err != nil {
		wanted = kerneltest.Count(2000, 10000)
	}
	connections, err := strconv.Atoi(os.Getenv("CONNECTIONS"))
	if err != nil {
		connections = 8
	}
	// Clients pause between requests, so that connections are open for most of the time. To dial takes a thread.
	pause, dialing := time.Duration(connections)*100*time.Microsecond, make(chan struct{}, 8)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/16", "net")
	m.dnet("service", "create", "--ip", "10.9.1.1", "web.net")
	members := 0
	member := func(name string) {
		t.Helper()
		m.dnet("container", "create", name)
		echo(t, m.dnet("sandbox", "key", name), name) // it serves before it is a member
		// Neighbours remember the addresses of those who were there before, as this daemon announces none.
		members++
		m.dnet("network", "connect", "--service", "web", "--ip", fmt.Sprint("10.9.2.", members), "net", name)
	}
	for i := range 3 {
		member(fmt.Sprint("member0", i))
	}
	m.connect("net", "client")
	client := m.dnet("sandbox", "key", "client")
	// A client keeps each port for a minute after it has hung up, and would run out of them.
	run(t, client, "sysctl", "net.ipv4.ip_local_port_range=1024 65535", "net.ipv4.tcp_tw_reuse=1")
	capture := testhost.StartCapture(t, map[string]string{"client": client, "host": m.host})
	var asked, failed atomic.Int64
	var end atomic.Bool
	var group sync.WaitGroup
	stop := func() { end.Store(true); group.Wait() }
	t.Cleanup(stop)
	for range connections {
		group.Go(func() {
			for !end.Load() {
				dialing <- struct{}{}
				began := time.Now()
				c, err := dialEcho(client, "10.9.1.1:80")
				<-dialing
				for range 3 {
					if err == nil {
						time.Sleep(pause)
						err = c.ask()
					}
				}
				if err != nil && failed.Add(1) < 5 {
					t.Logf("request %d, to %s: %v", asked.Load(), c.by, capture.Lost(began, err))
				}
				if c.Conn != nil {
					_ = c.Close()
				}
				asked.Add(4)
			}
		})
	}
	for round := range 2 {
		for i := range 3 {
			old := fmt.Sprintf("member%d%d", round, i)
			capture.Notef("add the successor of %s", old)
			member(fmt.Sprintf("member%d%d", round+1, i))
			capture.Notef("drain %s", old)
			m.dnet("service", "drain", old)
			capture.Notef("remove %s", old)
			m.dnet("container", "rm", "--force", old)
		}
	}
	for asked.Load() < int64(wanted) && failed.Load() == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	stop()
	t.Logf("%d requests", asked.Load())
	if failed.Load() > 0 {
		t.Errorf("%d of %d requests failed\n%s", failed.Load(), asked.Load(), m.daemon.log)
	}
}
