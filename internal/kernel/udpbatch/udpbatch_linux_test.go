package udpbatch

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"
)

func listen(t *testing.T) (*net.UDPConn, netip.AddrPort) {
	t.Helper()
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err == nil {
		err = socket.SetDeadline(time.Now().Add(time.Minute))
	}
	if err != nil {
		t.Fatal(err)
	}
	return socket, socket.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestDatagramsKeepTheirBounds(t *testing.T) {
	sender, _ := listen(t)
	batched, batchedAt := listen(t)
	plain, plainAt := listen(t)
	from, to := New(sender), New(batched)
	t.Cleanup(func() { _, _, _ = from.Close(), to.Close(), plain.Close() })
	if err := to.ReportLocal(); err != nil {
		t.Fatal(err)
	}
	sizes, source := []int{1400, 1400, 1400, 90, 90, 1400, 1, 700, 700, 701}, netip.MustParseAddr("127.0.0.9")
	datagram := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, sizes[i]) }
	from.mu.Lock() // so that they are sent as batches
	for _, at := range []netip.AddrPort{batchedAt, plainAt} {
		for i := range sizes {
			from.queue.add(datagram(i), Path{at, source}, false)
		}
	}
	if got := len(from.queue.batches); got != 10 {
		t.Errorf("%d batches, want 5 for each receiver", got)
	}
	from.mu.Unlock()
	from.Send(nil, Path{}, false)
	buffer := make([]byte, 1<<16)
	for i := range sizes {
		got, path, err := to.Receive()
		if err != nil || !bytes.Equal(got, datagram(i)) || path.Remote.Addr() != source || path.Local != batchedAt.Addr() {
			t.Fatalf("datagram %d: %d bytes by %v, %v", i, len(got), path, err)
		}
		if n, err := plain.Read(buffer); err != nil || !bytes.Equal(buffer[:n], datagram(i)) {
			t.Fatalf("datagram %d without offload: %d bytes, %v", i, n, err)
		}
	}
}

func TestQueueIsBounded(t *testing.T) {
	var q queue
	for i := range 2 * maxQueued / 100 {
		q.add(make([]byte, 100), Path{}, i == 1)
	}
	if len(q.bytes) > maxQueued || q.batches[1].end-q.batches[1].start != 100 {
		t.Errorf("%d bytes are queued, and the datagram that is to go alone is in %+v", len(q.bytes), q.batches[1])
	}
	for _, b := range q.batches {
		if b.end-b.start > maxSegments*b.size {
			t.Fatalf("a batch is too long: %+v", b)
		}
	}
}
