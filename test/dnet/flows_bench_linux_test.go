package dnet

import (
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// BenchmarkGoalFlows records 10,000 TCP connections a second from ten containers while a follower prints them. The daemon may grow by
// 50 MB, and each connection is either in a flow or counted as missed. A scan makes each connection a flow of its own.
func BenchmarkGoalFlows(b *testing.B) {
	const clients, rate, seconds, maxMB = 10, 10000, 10, 50
	for name, ports := range map[string]int{"service": 1, "scan": rate * seconds / clients} {
		b.Run(name, func(b *testing.B) {
			m := newMachine(b, kerneltest.NewNamespace(b))
			m.start()
			m.dnet("network", "create", "load")
			m.connect("load", "server")
			var keys []string
			for i := range clients {
				m.connect("load", fmt.Sprint("client", i))
				keys = append(keys, m.dnet("sandbox", "key", fmt.Sprint("client", i)))
			}
			server := netip.MustParseAddr(m.address("load", "server"))
			before, _ := m.daemon.usage(b, "VmRSS")
			m.followFlows()
			_, idle := m.daemon.usage(b, "VmRSS")
			start := time.Now()
			var group sync.WaitGroup
			for _, key := range keys {
				group.Go(func() {
					if err := kerneltest.Do(key, func() error { return connectAtRate(server, ports, rate/clients, seconds) }); err != nil {
						b.Error(err)
					}
				})
			}
			group.Wait()
			took, c := time.Since(start), m.client()
			defer c.Close()
			_, busy := m.daemon.usage(b, "VmRSS")
			var seen, missed uint64
			m.await("all connections", func() error {
				report, err := c.Flows(b.Context(), client.FlowFilter{})
				if err != nil {
					return err
				}
				seen, missed = 0, report.Hosts[0].Missed
				for _, f := range report.Flows {
					seen += f.Count
				}
				if seen+missed != rate*seconds {
					return fmt.Errorf("%d seen and %d missed of %d", seen, missed, rate*seconds)
				}
				return nil
			}, m.daemon.log)
			peak, _ := m.daemon.usage(b, "VmHWM")
			b.ReportMetric(rate*seconds/took.Seconds(), "connections/s")
			b.ReportMetric(peak-before, "MB")
			b.ReportMetric(float64((busy-idle).Microseconds())/(rate*seconds), "daemon-µs/connection")
			b.ReportMetric(float64(missed), "missed")
			if took > seconds*time.Second*21/20 {
				b.Errorf("the clients took %v for the connections of %d seconds; is the machine idle?", took, seconds)
			}
			if peak-before > maxMB || (ports == 1 && missed > 0) {
				b.Errorf("the daemon has grown by %.0f MB and missed %d connections; want %d MB at most", peak-before, missed, maxMB)
			}
		})
	}
}

// connectAtRate sends the first segment of connections that the server refuses, each with ports of its own.
func connectAtRate(server netip.Addr, ports, rate, seconds int) error {
	const first = 10000
	start := time.Now()
	for i := range rate * seconds {
		time.Sleep(time.Until(start.Add(time.Duration(i/10*10) * time.Second / time.Duration(rate))))
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: first + i}); err == nil {
			err = syscall.Connect(fd, &syscall.SockaddrInet4{Addr: server.As4(), Port: first + i%ports})
		}
		_ = syscall.Close(fd)
		if err != syscall.ECONNREFUSED { //nolint:errorlint // system calls wrap nothing
			return fmt.Errorf("connection %d: want it refused: %w", i, err)
		}
	}
	return nil
}

// usage returns a memory figure of /proc/PID/status in MB, and the process's CPU time.
func (d *daemon) usage(t testing.TB, figure string) (megabytes float64, cpu time.Duration) {
	t.Helper()
	fields := func(file, after string) []string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", d.Process.Pid, file))
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), after)
		return strings.Fields(rest)
	}
	number := func(text string) int {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	const user, system, tick = 11, 12, 10 * time.Millisecond // proc_pid_stat(5), counted from the state
	stat := fields("stat", ") ")
	return float64(number(fields("status", figure+":")[0])) * 1024 / 1e6, time.Duration(number(stat[user])+number(stat[system])) * tick
}
