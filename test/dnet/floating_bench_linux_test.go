package dnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// vrrpAddress is the one that keepalived moves.
const vrrpAddress = "192.0.2.200"

// startKeepalived starts keepalived on a host with its default timers. The default priority is 100.
func startKeepalived(b *testing.B, m *machine, priority int) *testhost.Process {
	b.Helper()
	dir := b.TempDir()
	config := fmt.Sprintf("vrrp_instance web {\n interface eth0\n virtual_router_id 51\n priority %d\n virtual_ipaddress {\n %s/24\n }\n}\n", priority, vrrpAddress)
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(config), 0o600); err != nil {
		b.Fatal(err)
	}
	p := m.scratch.Start(b, "keepalived", exec.Command("keepalived", "--dont-fork", "--log-console", "--no-syslog", "--vrrp", "--dont-respawn",
		"--use-file", filepath.Join(dir, "conf"), "--pid", filepath.Join(dir, "pid"), "--vrrp_pid", filepath.Join(dir, "vrrp")))
	b.Cleanup(func() { _ = p.Stop(syscall.SIGTERM) }) // which also ends its child; it may have ended already
	return p
}

// watchOutage connects to an address every 10 ms. The function that it returns waits for one more connection to succeed, and
// returns the longest time between two that succeeded.
func watchOutage(b *testing.B, client, address string) (longest func() time.Duration) {
	var mu sync.Mutex // guards what follows
	last, gap := time.Now(), time.Duration(0)
	var group sync.WaitGroup
	stop := make(chan struct{})
	group.Go(func() {
		for ticks := time.Tick(10 * time.Millisecond); ; {
			select {
			case <-stop:
				return
			case <-ticks:
			}
			group.Go(func() {
				if _, err := kerneltest.Ask(client, "tcp", address, 200*time.Millisecond); err == nil {
					mu.Lock()
					defer mu.Unlock()
					last, gap = time.Now(), max(gap, time.Since(last))
				}
			})
		}
	})
	return func() time.Duration {
		since := time.Now()
		err := testhost.Await(kerneltest.Limit, "an answer at "+address, func() error {
			mu.Lock()
			defer mu.Unlock()
			if last.Before(since) {
				return fmt.Errorf("none for %s", time.Since(last))
			}
			return nil
		})
		close(stop)
		group.Wait()
		if err != nil {
			b.Fatal(err)
		}
		return gap
	}
}

// BenchmarkGoalFloatingAddress measures for how long a client on the segment is not served when the host fails that holds both a
// floating address and one of keepalived. Both lead to the same backends on the other hosts.
func BenchmarkGoalFloatingAddress(b *testing.B) {
	for _, fault := range []struct {
		name  string
		limit time.Duration
		// systemd says that the daemon learns of the shutdown, and clean that the programs end before the power does.
		systemd, clean bool
	}{
		{"power cut", 3 * time.Second, false, false},
		{"shutdown by systemd", 300 * time.Millisecond, true, true},
		{"shutdown by another init", 300 * time.Millisecond, false, true},
	} {
		b.Run(fault.name, func(b *testing.B) {
			var ours, theirs time.Duration
			for b.Loop() {
				floating, vrrp := floatingOutage(b, fault.systemd, fault.clean)
				ours, theirs = max(ours, floating), max(theirs, vrrp)
				if floating > fault.limit || (!fault.clean && floating > vrrp) {
					b.Errorf("the client was not served for %v, and with keepalived for %v; want at most %v", floating, vrrp, fault.limit)
				}
			}
			b.ReportMetric(ours.Seconds(), "s-dnet")
			b.ReportMetric(theirs.Seconds(), "s-keepalived")
		})
	}
}

// floatingOutage returns the outage of the slower floating address, and that of keepalived's.
func floatingOutage(b *testing.B, systemd, clean bool) (floating, vrrp time.Duration) {
	hosts, client := floatingCluster(b, func([]*machine) {})
	first := hosts[0]
	if systemd {
		first.underSystemd("stopping")
	}
	first.dnet("service", "update", "--publish", "444:80", "--publish", floating4+":443:80", "--publish", floating4+":81:81",
		"--publish", hostPort(floating6, 443)+":80", "web.app")
	master := startKeepalived(b, first, 101)
	first.answeredBy(client, hostPort(vrrpAddress, 444), "member2", "member3")
	for i, m := range hosts[1:] {
		// Backups of equal priority take over together, and the client may learn the MAC address of the one that then yields.
		p := startKeepalived(b, m, 100-50*i)
		m.await("keepalived", func() error {
			if !strings.Contains(p.Log.String(), "Entering BACKUP STATE") {
				return errors.New("it has not started")
			}
			return nil
		}, p.Log)
	}
	open := converse(b, client, hostPort(floating4, 81), 20)
	four, six := watchOutage(b, client, hostPort(floating4, 443)), watchOutage(b, client, hostPort(floating6, 443))
	theirs := watchOutage(b, client, hostPort(vrrpAddress, 444))
	<-time.After(2*time.Second + rand.N(time.Second)) // so that the fault comes at any time between two of the holder's messages
	if holder := awaitHolder(hosts, vrrpAddress); holder != 0 {
		b.Fatalf("keepalived has chosen rack%d", holder+1)
	}
	if clean {
		if err := master.Stop(syscall.SIGTERM); err != nil {
			b.Error(err)
		}
		first.stop(syscall.SIGTERM)
	}
	first.unplug("port1", true)
	if !clean {
		first.stop(syscall.SIGKILL)
	}
	for _, address := range []string{floating4, floating6, vrrpAddress} {
		awaitHolder(hosts[1:], address)
	}
	floating, vrrp = max(four(), six()), theirs()
	open.wantAll()
	for _, m := range hosts[1:] {
		m.stop(syscall.SIGKILL) // or it waits for the store when it leaves
	}
	return floating, vrrp
}
