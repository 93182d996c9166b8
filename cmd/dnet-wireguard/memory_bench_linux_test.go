package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// carrierVariable is an environment variable that makes the test binary run a single device, a "carrier". That lets us
// measure the device's memory as the memory of a process.
const carrierVariable = "TEST_CARRIER"

// runCarrier runs one device until the process is killed. It closes its standard output to signal that it is ready.
func runCarrier(arguments string) error {
	var bounded bool
	var offloads uintptr
	var number int
	if _, err := fmt.Sscan(arguments, &bounded, &offloads, &number); err != nil {
		return err
	}
	plain, err := tun.CreateTUN("wg", device.DefaultMTU)
	if err != nil {
		return err
	}
	l, err := newLink(plain, offloads)
	if err != nil {
		return err
	}
	var d *device.Device
	if bounded {
		debug.SetGCPercent(gcPercent)
		if d, err = newDevice(l, fragmenting{newFamilies()}); err != nil {
			return err
		}
	} else {
		d = device.NewDevice(l, fragmenting{newFamilies()}, device.NewLogger(device.LogLevelSilent, ""))
	}
	underlay, peer := kerneltest.LanLink, kerneltest.NeighborIPv4
	if number == 2 {
		underlay, peer = "eth0", kerneltest.HostIPv4
	}
	if err := configure(d, underlay, peer, number, 1500); err != nil {
		return err
	}
	err = os.Stdout.Close()
	<-d.Wait()
	return err
}

// tunnel is a pair of carrier processes, with a TCP connection through them.
type tunnel struct {
	pids []int
	ends [2]net.Conn
}

func newTunnel(b *testing.B, bounded bool, offloads uintptr) (t tunnel) {
	lan := kerneltest.NewLan(b)
	own, err := os.Executable()
	check(b, err)
	for i, namespace := range []string{lan.Host, lan.Neighbor} {
		command := exec.Command("nsenter", "--net="+namespace, own)
		command.Env = []string{"PATH=" + os.Getenv("PATH"), "GOMAXPROCS=2", fmt.Sprintf("%s=%t %d %d", carrierVariable, bounded, offloads, i+1)}
		out, err := command.StdoutPipe()
		check(b, errors.Join(err, kerneltest.StartChild(command)))
		b.Cleanup(func() { _, _ = command.Process.Kill(), command.Wait() })
		if said, err := io.ReadAll(out); err != nil || len(said) > 0 {
			b.Fatalf("the carrier says %q: %v", said, err)
		}
		t.pids = append(t.pids, command.Process.Pid)
	}
	var listener net.Listener
	check(b, kerneltest.Do(lan.Neighbor, func() (err error) { listener, err = net.Listen("tcp", ":7"); return err }))
	check(b, kerneltest.Do(lan.Host, func() (err error) {
		t.ends[0], err = net.DialTimeout("tcp", "10.0.0.2:7", kerneltest.Limit)
		return err
	}))
	t.ends[1], err = listener.Accept()
	check(b, errors.Join(err, listener.Close()))
	b.Cleanup(func() { _, _ = t.ends[0].Close(), t.ends[1].Close() })
	return t
}

// send sends 16 MiB through the tunnel, and returns the time that took, in seconds.
func (t tunnel) send(b *testing.B) float64 {
	const blocks = 64
	start, in, out := time.Now(), make([]byte, 1<<18), make([]byte, 1<<18)
	check(b, t.ends[1].SetDeadline(start.Add(time.Minute)))
	go func() {
		for range blocks {
			_, _ = t.ends[0].Write(out) // the reader reports a failure
		}
	}()
	for range blocks {
		_, err := io.ReadFull(t.ends[1], in)
		check(b, err)
	}
	return time.Since(start).Seconds()
}

// peakMiB returns the larger of the two carriers' peak resident memory.
func (t tunnel) peakMiB(b *testing.B) (peak float64) {
	for _, pid := range t.pids {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		check(b, err)
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		_, err = fmt.Sscan(rest, &kib)
		check(b, err)
		peak = max(peak, kib/1024)
	}
	return peak
}

// occupyCPUs keeps every CPU busy until stop is called.
func occupyCPUs() (stop func()) {
	var spinners sync.WaitGroup
	var stopped atomic.Bool
	before := runtime.GOMAXPROCS(2 * runtime.NumCPU()) // the stream's ends need threads too
	for range runtime.NumCPU() {
		spinners.Go(func() {
			for !stopped.Load() {
				continue
			}
		})
	}
	return func() {
		stopped.Store(true)
		spinners.Wait()
		runtime.GOMAXPROCS(before)
	}
}

// BenchmarkGoalTunnelMemory compares devices with and without the backlog limit. It sends a stream through each in turn,
// first on idle and then on busy CPUs.
func BenchmarkGoalTunnelMemory(b *testing.B) {
	const maxMiB, minThroughput, turns = 64, 0.9, 15 // the ratio's noise is about 0.1
	for name, offloads := range map[string]uintptr{"offloads": tunnelOffloads, "plain": unknownOffload} {
		b.Run(name, func(b *testing.B) {
			ours, unbounded := newTunnel(b, true, offloads), newTunnel(b, false, offloads)
			throughput := func() float64 {
				var ratios []float64
				for range turns {
					ratios = append(ratios, unbounded.send(b)/ours.send(b))
				}
				slices.Sort(ratios)
				return ratios[turns/2]
			}
			for b.Loop() {
				idle := throughput()
				busy := func() float64 { defer occupyCPUs()(); return throughput() }()
				peak := ours.peakMiB(b)
				b.ReportMetric(peak, "MiB")
				b.ReportMetric(unbounded.peakMiB(b), "unbounded-MiB")
				b.ReportMetric(idle, "idle-throughput")
				b.ReportMetric(busy, "busy-throughput")
				if peak > maxMiB || min(idle, busy) < minThroughput {
					b.Errorf("%.0f MiB, at %.2f of the throughput on idle CPUs and %.2f on busy ones; want at most %d MiB, at %v", peak, idle, busy, maxMiB, minThroughput)
				}
			}
		})
	}
}
