package kerneltest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// tapBuffer is the size of a Tap's receive buffer. The kernel's default holds only about 250 frames.
const tapBuffer = 64 << 20

// Tap sends raw frames on a link, and records all frames that the link receives.
type Tap struct {
	t      testing.TB
	socket *os.File
	raw    syscall.RawConn
	// MAC is the link's address.
	MAC netstate.MAC

	// mu is held from reading a frame until it is in seen, so that no frame is in neither place.
	mu     sync.Mutex
	buffer [64 << 10]byte
	seen   [][]byte
}

// NewTap opens a Tap on a link in a namespace. It is closed when the test ends.
func NewTap(t testing.TB, namespace, link string) *Tap {
	t.Helper()
	tap := &Tap{t: t}
	err := Do(namespace, func() error {
		found, err := net.InterfaceByName(link)
		if err != nil {
			return err
		}
		copy(tap.MAC[:], found.HardwareAddr)
		all := int(htons(unix.ETH_P_ALL))
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, all)
		if err != nil {
			return err
		}
		tap.socket = os.NewFile(uintptr(fd), "packets of "+link)
		if tap.raw, err = tap.socket.SyscallConn(); err != nil {
			return err
		}
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, tapBuffer); err != nil {
			return err
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: uint16(all), Ifindex: found.Index})
	})
	if err != nil {
		t.Fatalf("tap %s: %v", link, err)
	}
	var reader sync.WaitGroup
	reader.Go(tap.read)
	t.Cleanup(func() { tap.Close(); reader.Wait() })
	return tap
}

// Close stops the capture early. The frames received so far are kept.
func (tap *Tap) Close() {
	tap.catchUp()
	_ = tap.socket.Close()
}

func htons(n uint16) uint16 { return n<<8 | n>>8 }

// read records frames until the socket is closed, so that the socket's buffer does not overflow.
func (tap *Tap) read() {
	for tap.raw.Read(tap.receive) == nil {
	}
}

// catchUp records the frames that are queued in the socket. On busy CPUs, read can lag behind the test.
func (tap *Tap) catchUp() {
	_ = tap.raw.Control(func(fd uintptr) { // fails only after Close
		for tap.receive(fd) {
		}
	})
}

// receive records the socket's next frame. It returns false if none is queued.
func (tap *Tap) receive(fd uintptr) bool {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	n, from, err := unix.Recvfrom(int(fd), tap.buffer[:], 0)
	// The socket also sees outgoing frames; skip them.
	if sender, ok := from.(*unix.SockaddrLinklayer); err == nil && ok && sender.Pkttype != unix.PACKET_OUTGOING {
		tap.seen = append(tap.seen, bytes.Clone(tap.buffer[:n]))
	}
	return !errors.Is(err, unix.EAGAIN)
}

// Send sends frames, padded to Ethernet's minimum length.
func (tap *Tap) Send(frames ...[]byte) {
	tap.t.Helper()
	const shortest = 60 // bytes, without the checksum (IEEE 802.3 section 3.2.8)
	for _, frame := range frames {
		frame = append(frame, make([]byte, max(0, shortest-len(frame)))...)
		if _, err := tap.socket.Write(frame); err != nil {
			tap.t.Errorf("send a frame: %v", err)
		}
	}
}

// Saw reports whether a received frame contains the text.
func (tap *Tap) Saw(text string) bool { return tap.Frame(text) != nil }

// Frame returns the first received frame that contains the text, or nil.
func (tap *Tap) Frame(text string) []byte {
	return tap.Find(func(frame []byte) bool { return bytes.Contains(frame, []byte(text)) })
}

// Datagram returns the first received frame with a UDP datagram to the port, or nil.
func (tap *Tap) Datagram(port uint16) []byte {
	return tap.Find(func(frame []byte) bool {
		const ethernet, head4, head6 = 14, 20, 40
		if len(frame) < ethernet+head6+4 {
			return false
		}
		packet := frame[ethernet:]
		if packet[0]>>4 == 6 {
			return packet[6] == protocolUDP && binary.BigEndian.Uint16(packet[head6+2:]) == port
		}
		return packet[0] == 4<<4|head4/4 && packet[9] == protocolUDP && binary.BigEndian.Uint16(packet[head4+2:]) == port
	})
}

// Find returns the first received frame for which wanted returns true, or nil.
func (tap *Tap) Find(wanted func(frame []byte) bool) []byte {
	tap.catchUp()
	tap.mu.Lock()
	defer tap.mu.Unlock()
	for _, frame := range tap.seen {
		if wanted(frame) {
			return frame
		}
	}
	return nil
}
