package main

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
)

// gcPercent replaces Go's default GOGC of 100. Frequent collections are cheap here, because the heap is mostly buffers
// without pointers.
const gcPercent = 10

// maxBacklog returns the number of queued packets in one direction at which we stop reading. The CPUs encrypt in parallel,
// so more CPUs need a longer queue to stay busy.
func maxBacklog() uint32 {
	const perCPU = 128
	return perCPU * uint32(min(max(runtime.GOMAXPROCS(0), 2), 4))
}

// newDevice returns a WireGuard device that stops reading packets while it has a backlog, so that they wait in the kernel.
// Without that, wireguard-go queues up to 131,072 packets for each peer and direction, each in a 64 KiB buffer.
func newDevice(link tun.Device, bind conn.Bind) (*device.Device, error) {
	reading, ready := make(chan struct{}), make(chan struct{})
	out := &pacedLink{Device: link, begin: sync.OnceFunc(func() { close(reading); <-ready })}
	in := &pacedBind{Bind: bind, ready: ready}
	d := device.NewDevice(out, in, device.NewLogger(device.LogLevelSilent, ""))
	<-reading // the reader has taken its batch, and nothing else uses the pools yet
	err := errors.Join(
		out.backlog.follow(d, "outboundElements", uint32(d.BatchSize())), in.backlog.follow(d, "inboundElements", 0),
		private(&out.peersLock, d, "peers.RWMutex"), private(&out.peers, d, "peers.keyMap"))
	if err != nil {
		return nil, errors.Join(err, link.Close())
	}
	close(ready)
	return d, nil
}

// private sets *to to the address of an unexported field of the device. We need that because wireguard-go has no API for its
// queue lengths, and we cannot count packets from outside, since it drops some silently.
func private[T any](to **T, d *device.Device, path string) error {
	v := reflect.ValueOf(d)
	for name := range strings.SplitSeq(path, ".") {
		if v = reflect.Indirect(v); v.Kind() == reflect.Struct {
			v = v.FieldByName(name)
		}
	}
	if want := reflect.TypeFor[T](); !v.IsValid() || v.Type() != want {
		return fmt.Errorf("this version of wireguard-go has no field %s of type %s", path, want)
	}
	*to = (*T)(v.Addr().UnsafePointer())
	return nil
}

// backlog tracks the packets that the device has queued in one direction. It reads the usage count of one of the device's
// pools.
type backlog struct {
	// turn lets only one goroutine wait at a time, because the pool wakes only one.
	turn sync.Mutex
	// returned is signalled whenever the device has finished with a packet. Its lock guards the fields below.
	returned *sync.Cond
	count    *uint32
	// held is the part of count that is permanently in use, and so is not backlog. limit is the maximum for the rest.
	held, limit uint32
	// lost is the part of count that wait assumes will never be returned to the pool.
	lost uint32
}

// follow turns on a pool's usage count, and makes b track it. held is the number of elements that are permanently in use.
func (b *backlog) follow(d *device.Device, pool string, held uint32) error {
	var capacity *uint32
	pool = "pool." + pool
	if err := errors.Join(private(&b.returned, d, pool+".cond"), private(&b.count, d, pool+".count"), private(&capacity, d, pool+".max")); err != nil {
		return err
	}
	// A pool counts its usage only if it has a capacity, so set one that is never reached. A real limit would also block the
	// device's timers, and with them handshakes.
	*capacity, *b.count, b.held, b.limit = math.MaxUint32, held, held, maxBacklog()
	return nil
}

func (b *backlog) full() bool {
	b.returned.L.Lock()
	defer b.returned.L.Unlock()
	return b.exceeded()
}

// exceeded is like full, but the caller must hold the lock.
func (b *backlog) exceeded() bool {
	packets := *b.count - b.held
	b.lost = min(b.lost, packets) // some were only late
	return packets-b.lost > b.limit
}

// wait blocks until the backlog is below the limit. If no packet finishes for a second, wait writes the queued packets off
// as lost. A removed peer may never return its packets, and that must not stop the device.
func (b *backlog) wait() {
	b.turn.Lock()
	defer b.turn.Unlock()
	b.returned.L.Lock()
	defer b.returned.L.Unlock()
	for b.exceeded() {
		before, late := *b.count, false
		timer := time.AfterFunc(time.Second, func() {
			b.returned.L.Lock()
			defer b.returned.L.Unlock()
			late = true
			b.returned.Signal()
		})
		b.returned.Wait()
		timer.Stop()
		if late && *b.count >= before {
			b.lost = *b.count - b.held
		}
	}
}

// pacedLink is a TUN device that limits the backlog of outgoing packets.
type pacedLink struct {
	tun.Device
	// begin blocks until the fields below are set.
	begin     func()
	backlog   backlog
	peersLock *sync.RWMutex
	peers     *map[device.NoisePublicKey]*device.Peer
}

// Read implements tun.Device. Before it waits, it drops the packets that await a handshake, so that a peer that is down
// cannot hold up the others.
func (l *pacedLink) Read(packets [][]byte, sizes []int, offset int) (int, error) {
	l.begin()
	if l.backlog.full() {
		l.peersLock.RLock()
		for _, peer := range *l.peers {
			peer.FlushStagedPackets()
		}
		l.peersLock.RUnlock()
		l.backlog.wait()
	}
	return l.Device.Read(packets, sizes, offset)
}

// pacedBind is a UDP socket that limits the backlog of incoming packets.
type pacedBind struct {
	conn.Bind
	// ready is closed once backlog is set.
	ready   <-chan struct{}
	backlog backlog
}

// Open implements conn.Bind.
func (b *pacedBind) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	<-b.ready
	receivers, port, err := b.Bind.Open(port)
	for i, receive := range receivers {
		receivers[i] = func(packets [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
			b.backlog.wait()
			return receive(packets, sizes, from)
		}
	}
	return receivers, port, err
}
