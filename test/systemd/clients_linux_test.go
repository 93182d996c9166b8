package systemd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// connection is one TCP connection to a redis, which is pinged until it breaks or the test ends.
type connection struct {
	name             string
	answers, slowest atomic.Int64
	broken           atomic.Pointer[error]
}

func keepPinging(t *testing.T, name string, to io.WriteCloser, from io.ReadCloser) *connection {
	c := &connection{name: name}
	var pinger sync.WaitGroup
	pinger.Go(func() {
		for lines := bufio.NewReader(from); ; time.Sleep(50 * time.Millisecond) {
			sent := time.Now()
			_, _ = io.WriteString(to, "PING\r\n") // reading fails, too
			if line, err := lines.ReadString('\n'); line != "+PONG\r\n" {
				err = fmt.Errorf("read %q: %w", line, err)
				c.broken.Store(&err)
				return
			}
			c.answers.Add(1)
			c.slowest.Store(max(c.slowest.Load(), int64(time.Since(sent))))
		}
	})
	t.Cleanup(func() {
		_, _ = to.Close(), from.Close() // they may be one
		pinger.Wait()
	})
	return c
}

func (c *connection) awaitAnswer(t *testing.T) {
	t.Helper()
	had := c.answers.Load()
	await(t, c.name, func() error {
		if err := c.broken.Load(); err != nil {
			t.Fatalf("%s broke after %d answers: %v", c.name, c.answers.Load(), *err)
		}
		if c.answers.Load() < had+2 { // the first may have been on its way
			return fmt.Errorf("stalled after %d answers", had)
		}
		return nil
	})
}

// connect opens a connection from the host's nginx container.
func (h *host) connect(t *testing.T, name string) *connection {
	t.Helper()
	h.Await(t, h.inNginx(`sh -c 'printf "PING\r\nQUIT\r\n" | timeout 10 nc `+name+` 6379'`)+" | grep PONG")
	from, output, err := os.Pipe()
	check(t, err)
	defer output.Close() //nolint:errcheck // the shell has its own copy
	ctx, cancel := context.WithTimeout(context.Background(), 10*limit)
	shell := h.shell(ctx)
	shell.Stdout, shell.Stderr = output, output
	to, err := shell.StdinPipe()
	check(t, err)
	check(t, h.enter(shell))
	t.Cleanup(func() {
		cancel()
		_ = shell.Wait() // killed
	})
	_, err = io.Copy(to, strings.NewReader("exec "+h.inNginx("nc "+name+" 6379")+"\n"))
	check(t, err)
	return keepPinging(t, "from nginx on "+h.name+" to "+name, to, from)
}

func (h *host) connectFromOutside(t *testing.T, port string) *connection {
	t.Helper()
	var conn net.Conn
	await(t, "port "+port+" of "+h.name, func() (err error) {
		conn, err = net.DialTimeout("tcp", net.JoinHostPort(h.address, port), 5*time.Second)
		return err
	})
	return keepPinging(t, "from outside to "+conn.RemoteAddr().String(), conn, conn)
}

// startLookups resolves the service db in each host's nginx container, ten times a second. The function that it returns
// stops that, and returns the failures.
func (c *cluster) startLookups(t *testing.T) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	failures := make([]error, len(c.hosts))
	stop = func() error {
		cancel()
		clients.Wait()
		return errors.Join(failures...)
	}
	t.Cleanup(func() { _ = stop() })
	for i, h := range c.hosts {
		namespace := h.file("/proc/" + h.Run(t, "pgrep --oldest --exact nginx") + "/ns/net")
		server := h.Run(t, h.inNginx("cat /etc/resolv.conf")+` | awk '$1 == "nameserver" && !seen++ {print $2}'`)
		vip := h.Run(t, "dnet service inspect --format '{{index .Addresses 0}}' db.shop | cut -d / -f 1")
		clients.Go(func() {
			var count int
			var slowest time.Duration
			for ; count == 0 || backoff.Sleep(ctx, 100*time.Millisecond) == nil; count++ {
				began := time.Now()
				if err := kerneltest.Do(namespace, func() error { return lookUp(server, "db.", vip) }); err != nil {
					failures[i] = errors.Join(failures[i], fmt.Errorf("%s: lookup on %s: %w", began.Format(time.StampMilli), h.name, err))
				}
				slowest = max(slowest, time.Since(began))
			}
			t.Logf("%s: %d lookups, the slowest took %v", h.name, count, slowest)
		})
	}
	return stop
}

// lookUp resolves a name with the same timeouts as glibc, which repeats a query if it has no reply after 5 s
// (resolv.conf(5)).
func lookUp(server, name, want string) error {
	client, query := dns.Client{Timeout: 5 * time.Second}, new(dns.Msg).SetQuestion(name, dns.TypeA)
	reply, _, err := client.Exchange(query, server+":53")
	if errors.Is(err, os.ErrDeadlineExceeded) {
		reply, _, err = client.Exchange(query, server+":53")
	}
	if err == nil && (len(reply.Answer) != 1 || dns.Field(reply.Answer[0], 1) != want) {
		return fmt.Errorf("got %s %v, want %s", dns.RcodeToString[reply.Rcode], reply.Answer, want)
	}
	return err
}
