package egress

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/stats"
)

// streamSize is the size of one download or upload.
const streamSize = 16 << 20

// newBenchSite returns a host with a server, and the namespace of a container that has resolved ownSite under a policy.
func newBenchSite(b *testing.B, allow string) (namespace string) {
	s, zeros := newSite(b, ""), make([]byte, streamSize)
	s.serveHTTP(443, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		size, _ := strconv.Atoi(r.URL.RawQuery)
		w.Header().Set("Content-Length", strconv.Itoa(size))
		_, _ = w.Write(zeros[:size])
	}))
	s.create("names", "", allow)
	build := s.add("build", "build")
	s.resolve(build, ownSite, dns.RcodeSuccess)

	return build.Namespace()
}

// fetching returns a function that opens TLS connections one after the other, and sends one request on each.
func fetching(namespace string, connections, up, down int) func() error {
	body := make([]byte, up)
	fetch := func() error {
		raw, err := net.Dial("tcp", kerneltest.RemoteIPv4+":443")
		if err != nil {
			return err
		}

		conn := visit{name: ownSite, port: 443}.wrap(raw)
		_, headerErr := fmt.Fprintf(conn, "PUT /?%d HTTP/1.1\r\nHost: %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n", down, ownSite, up)
		_, bodyErr := conn.Write(body)
		size, err := io.Copy(io.Discard, conn)
		if size <= int64(down) {
			err = errors.Join(err, fmt.Errorf("the answer has %d bytes", size))
		}

		return errors.Join(headerErr, bodyErr, err, raw.Close())
	}

	return func() error {
		return kerneltest.Do(namespace, func() (err error) {
			for i := 0; i < connections && err == nil; i++ {
				err = fetch()
			}
			return err
		})
	}
}

// BenchmarkGoalServerName compares a name whose connections are checked with "*", whose connections are not. It measures the
// elapsed time, and the CPU time of client, server, checker and kernel together.
func BenchmarkGoalServerName(b *testing.B) {
	const rounds = 41
	namespaces := []string{newBenchSite(b, "*:443"), newBenchSite(b, ownSite+":443")}

	for b.Loop() {
		for _, load := range []struct {
			name                  string
			connections, up, down int
			goal                  float64
		}{{"connection", 50, 0, 0, 1.4}, {"download", 4, 0, streamSize, 1.05}, {"upload", 4, streamSize, 0, 1.05}} {
			var elapsedRatios, cpuRatios []float64
			for round := range rounds {
				var elapsed, cpu [2]time.Duration
				for step := range namespaces {
					i := (round + step) % 2
					run := fetching(namespaces[i], load.connections, load.up, load.down)
					began, before := time.Now(), cpuTime(b)
					fixture.OK(b, run())
					elapsed[i], cpu[i] = time.Since(began), cpuTime(b)-before
				}
				elapsedRatios, cpuRatios = append(elapsedRatios, elapsed[1].Seconds()/elapsed[0].Seconds()), append(cpuRatios, cpu[1].Seconds()/cpu[0].Seconds())
			}

			elapsed, cpu := stats.Median(elapsedRatios), stats.Median(cpuRatios)
			b.ReportMetric(elapsed, load.name+"-time-ratio")
			b.ReportMetric(cpu, load.name+"-cpu-ratio")
			if max(elapsed, cpu) > load.goal {
				b.Errorf("%s: the check takes %.2f times the time and %.2f times the CPU; the goal is %.2f", load.name, elapsed, cpu, load.goal)
			}
		}
	}
}
