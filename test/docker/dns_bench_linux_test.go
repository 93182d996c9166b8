package docker

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// BenchmarkGoalSlowLookups counts the answers that a container gets for a burst of names whose server is slow, on Docker's
// bridge and on an overlay network.
func BenchmarkGoalSlowLookups(b *testing.B) {
	s := newDNSSite(b)
	s.dockerDo("network", "create", "plain")
	onBridge := s.box("bridged", "--network", "plain")
	onOverlay := s.box("overlaid", "--network", "app")

	for b.Loop() {
		for _, lookups := range []int{900, 2000} {
			docker := countSlowAnswers(b, onBridge, lookups)
			dnet := countSlowAnswers(b, onOverlay, lookups)

			b.Logf("of %d lookups, Docker alone answers %d, and dnet %d", lookups, docker, dnet)
			if dnet < docker || docker == 0 {
				b.Error("the goal is as many answers as with Docker alone")
			}
		}
	}
	b.ReportMetric(0, "ns/op")
}

// countSlowAnswers asks once for each of some new names in slowDomain, one each millisecond, and counts the addresses
// that arrive.
func countSlowAnswers(t testing.TB, namespace string, lookups int) int64 {
	client := dns.Client{Timeout: 10 * time.Second} // as libc's two attempts
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()

	var answers atomic.Int64
	var group sync.WaitGroup
	err := kerneltest.Do(namespace, func() error {
		for range lookups {
			name := fmt.Sprint((<-ticker.C).UnixNano(), slowDomain)
			conn, err := net.Dial("udp", fixture.Embedded)
			if err != nil {
				return err
			}

			group.Go(func() {
				defer conn.Close() //nolint:errcheck // nothing is buffered

				reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), &dns.Conn{Conn: conn})
				if err == nil && len(reply.Answer) > 0 {
					answers.Add(1)
				}
			})
		}

		return nil
	})
	group.Wait()
	ok(t, err)

	return answers.Load()
}
