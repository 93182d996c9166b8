package servername

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	allowedName, otherName = "a.example.org", "b.example.net"
	// firstSeq makes the sequence numbers wrap around within a ClientHello.
	firstSeq = 1<<32 - 100

	drop, pass, judge, release, reset = netstate.QueueDrop, netstate.QueuePass, netstate.QueueJudged, netstate.QueueRelease, netstate.QueueReset
)

// oneName allows allowedName to every client, each of which is a container of its own.
type oneName struct{ denied []string }

func (*oneName) Owner(client netip.Addr) string { return client.String() }

func (p *oneName) Admit(_ string, _ Connection, name string) bool {
	if name != allowedName {
		p.denied = append(p.denied, name)
	}
	return name == allowedName
}

// recorder is a connection that keeps what is written to it, and has nothing to read.
type recorder struct {
	net.Conn
	written bytes.Buffer
}

func (*recorder) Read([]byte) (int, error)      { return 0, io.EOF }
func (r *recorder) Write(b []byte) (int, error) { return r.written.Write(b) }

func hello(name string) []byte {
	var r recorder
	_ = tls.Client(&r, &tls.Config{ServerName: name, InsecureSkipVerify: true}).Handshake() //nolint:gosec // there is no server
	return r.written.Bytes()
}

// inRecords splits a ClientHello into TLS records of the given size.
func inRecords(hello []byte, size int) (out []byte) {
	for piece := range slices.Chunk(hello[recordHeader:], size) {
		out = append(binary.BigEndian.AppendUint16(append(out, hello[:3]...), uint16(len(piece))), piece...)
	}
	return out
}

func request(host string) []byte {
	return []byte("GET / HTTP/1.1\r\nAccept: */*\r\nHost: " + host + "\r\n\r\n")
}

func packet(from, to netip.AddrPort, seq, ack uint32, flags byte, data []byte) []byte {
	ip := slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, 64, 6, 0, 0}, from.Addr().AsSlice(), to.Addr().AsSlice())
	if from.Addr().Is6() {
		ip = slices.Concat([]byte{0x60, 0, 0, 0, 0, 0, 6, 64}, from.Addr().AsSlice(), to.Addr().AsSlice())
	}
	ip = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(ip, from.Port()), to.Port())
	ip = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(ip, seq), ack)

	return slices.Concat(ip, []byte{5 << 4, flags, 0, 0, 0, 0, 0, 0}, data)
}

// wire plays both ends of one connection. Offsets count from the client's first byte.
type wire struct {
	testing.TB
	*Checker
	Connection
	now   time.Time
	audit bool
}

func newWire(t testing.TB, client, server string) *wire {
	return &wire{TB: t, Checker: New(&oneName{}), Connection: Connection{netip.MustParseAddrPort(client), netip.MustParseAddrPort(server)}, now: time.Unix(1e9, 0)}
}

func (w *wire) send(offset int, flags byte, data []byte) netstate.QueueVerdict {
	return w.Check(netstate.QueuedPacket{Packet: packet(w.Client, w.Server, firstSeq+uint32(offset), 1, flags, data), Audit: w.audit}, w.now)
}

func (w *wire) answer(offset int, flags byte) netstate.QueueVerdict {
	return w.Check(netstate.QueuedPacket{Packet: packet(w.Server, w.Client, 0, firstSeq+uint32(offset), flags, nil), FromServer: true, Audit: w.audit}, w.now)
}

func (w *wire) want(what string, got, want netstate.QueueVerdict) {
	w.Helper()
	if got != want {
		w.Fatalf("%s: verdict %d, want %d", what, got, want)
	}
}

func (w *wire) connect() *wire {
	w.Helper()
	w.want("SYN", w.send(-1, flagSYN, nil), pass)
	w.want("SYN-ACK", w.answer(0, flagSYN|flagACK), pass)
	return w
}

func connected(t testing.TB) *wire { return newWire(t, "10.0.0.1:4000", "192.0.2.1:443").connect() }

// write sends a stream in segments of the given size, and returns the first verdict other than pass.
func (w *wire) write(stream []byte, size int) netstate.QueueVerdict {
	for offset := 0; offset < len(stream); offset += size {
		if verdict := w.send(offset, flagACK, stream[offset:min(offset+size, len(stream))]); verdict != pass {
			return verdict
		}
	}
	return pass
}

func TestGreetings(t *testing.T) {
	truncated := hello(allowedName)
	truncated[recordHeader+3]--
	for name, c := range map[string]struct {
		stream         []byte
		web, elsewhere netstate.QueueVerdict
	}{
		"TLS":                       {hello(allowedName), judge, judge},
		"TLS in capitals":           {hello("A.Example.ORG"), judge, judge},
		"TLS in small records":      {inRecords(hello(allowedName), 3), judge, judge},
		"TLS, other":                {hello(otherName), reset, reset},
		"TLS, other, small records": {inRecords(hello(otherName), 1), reset, reset},
		"TLS without a name":        {hello(""), reset, judge},
		"TLS, malformed":            {truncated, reset, reset},
		"TLS after an empty record": {append([]byte{22, 3, 1, 0, 0}, hello(otherName)...), reset, reset},
		"HTTP":                      {request(allowedName), judge, judge},
		"HTTP with a port":          {request("A.example.org.:8080"), judge, judge},
		"HTTP with a long cookie":   {request(allowedName + "\r\nCookie: " + strings.Repeat("x", 20000)), judge, judge},
		"HTTP, other":               {request(otherName), reset, reset},
		"HTTP, other, late":         {append([]byte("\r\n"), request(otherName)...), reset, reset},
		"HTTP with two hosts":       {request(allowedName + "\r\nHost: " + otherName), reset, reset},
		"HTTP with an address":      {request("[2001:db8::1]"), reset, judge},
		"HTTP without a host":       {[]byte("GET / HTTP/1.0\n\n"), reset, judge},
		"HTTP to a proxy":           {[]byte("GET http://" + otherName + "/ HTTP/1.1\r\nHost: " + allowedName + "\r\n\r\n"), reset, reset},
		"HTTP without an end":       {[]byte("GET /" + strings.Repeat("x", maxGreeting)), reset, reset},
		"HTTP/2 without TLS":        {[]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), reset, judge},
		"SSH":                       {[]byte("SSH-2.0-OpenSSH_9.2\r\n"), judge, judge},
		"SMTP":                      {[]byte("EHLO client.example\r\n"), reset, judge},
		"Redis":                     {[]byte("*1\r\n$4\r\nPING\r\n"), reset, judge},
		"PostgreSQL":                {[]byte{0, 0, 0, 8, 4, 210, 22, 47}, reset, judge},
		"a length of 22":            {[]byte{22, 0, 0, 0}, reset, judge},
		"letters":                   {bytes.Repeat([]byte("x"), 100), reset, judge},
	} {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{len(c.stream), 1400, 7, 1} {
				if len(c.stream)/size > 10000 {
					continue
				}
				what := fmt.Sprint("in segments of ", size)
				w := connected(t)
				w.want(what, w.write(c.stream, size), c.web)
				w = newWire(t, "[fd00::1]:4000", "[2001:db8::1]:8443").connect()
				w.want(what+" to another port", w.write(c.stream, size), c.elsewhere)
			}
		})
	}
}

func TestReleaseAwaitsTheServer(t *testing.T) {
	w, good := connected(t), hello(allowedName)
	w.want("the ClientHello", w.send(0, flagACK, good), judge)
	w.want("a partial ACK", w.answer(len(good)-1, flagACK), pass)
	w.want("a retransmission", w.send(10, flagACK, good[10:]), judge)
	w.want("later data", w.send(len(good)+5, flagACK, []byte("more")), judge)
	w.want("a reset that acknowledges it", w.answer(len(good), flagRST|flagACK), pass)
	w.want("the whole ACK", w.answer(len(good), flagACK), release)
	w.want("a packet that was in the queue", w.send(len(good), flagACK, []byte("more")), pass)

	w.connect() // with the same ports
	w.want("a late ACK of the first connection", w.answer(len(good), flagACK), pass)
	w.want("the second connection", w.send(0, flagACK, hello(otherName)), reset)
}

func TestServerReadsWhatWasJudged(t *testing.T) {
	good, bad := hello(allowedName), hello(otherName)
	for name, play := range map[string]func(w *wire){
		"a retransmission with other bytes": func(w *wire) {
			w.want("first", w.send(0, flagACK, good), judge)
			w.want("second", w.send(0, flagACK, bad), reset)
			w.want("ACK", w.answer(len(good), flagACK), pass)
		},
		"out of order": func(w *wire) {
			w.want("the end", w.send(10, flagACK, bad[10:]), drop)
			w.want("before the start", w.send(-1, flagACK, append([]byte{0}, bad...)), drop)
		},
		"a SYN with data": func(w *wire) { w.want("SYN", w.send(-1, flagSYN, bad), drop) },
		"a SYN after some bytes": func(w *wire) {
			w.want("the start", w.send(0, flagACK, bad[:len(bad)-1]), pass)
			w.want("reset", w.send(len(bad)-1, flagRST, nil), pass)
			w.want("SYN", w.send(-1, flagSYN, nil), drop)
			w.want("another start", w.send(0, flagACK, good), reset)
		},
		"a SYN that the server has not answered": func(w *wire) {
			w.want("SYN", w.send(-5000, flagSYN, nil), pass)
			w.want("data", w.send(-4999, flagACK, good), drop)
		},
		"a SYN-ACK for another SYN": func(w *wire) {
			w.want("data", w.send(0, flagACK, good), judge)
			w.want("SYN-ACK", w.answer(5000, flagSYN|flagACK), drop)
			w.want("that stream", w.send(5000, flagACK, bad), reset)
		},
		"an urgent byte": func(w *wire) { w.want("data", w.send(0, flagACK|flagURG, good), reset) },
		"an unknown connection": func(w *wire) {
			w.Checker = New(&oneName{})
			w.want("data", w.send(0, flagACK, good), reset)
		},
	} {
		t.Run(name, func(t *testing.T) { play(connected(t)) })
	}
}

func TestAuditDropsNothing(t *testing.T) {
	w := connected(t)
	w.audit = true
	w.want("out of order", w.send(10, flagACK, []byte("x")), pass)
	w.want("another site", w.send(0, flagACK, hello(otherName)), release)
	if denied := w.policy.(*oneName).denied; !slices.Equal(denied, []string{otherName}) {
		t.Errorf("denied are %q", denied)
	}
}

func TestLimitsAreForEachContainer(t *testing.T) {
	w := connected(t)
	from := func(address string, port int) *wire {
		other := *w
		other.Client = netip.AddrPortFrom(netip.MustParseAddr(address), uint16(port))
		return &other
	}

	endless, taken := []byte("GET /"+strings.Repeat("x", maxGreeting-10)), 0
	for port := range maxWaiting {
		if one := from("10.0.0.2", port).connect(); port < 100 && one.send(0, flagACK, endless) == pass {
			taken++
		}
	}
	if taken != maxBuffered/len(endless) {
		t.Errorf("%d long requests are kept", taken)
	}
	w.want("one connection too many", from("10.0.0.2", maxWaiting).send(-1, flagSYN, nil), drop)

	good := request(allowedName)
	for port := range 2 * maxReleased {
		one := from("10.0.0.3", port).connect()
		w.want("another container's request", one.send(0, flagACK, good), judge)
		w.want("its answer", one.answer(len(good), flagACK), release)
	}
	if a := w.accounts["10.0.0.3"]; a.flows != maxReleased || a.buffered != 0 {
		t.Errorf("released connections leave %d flows and %d bytes", a.flows, a.buffered)
	}

	w.now = w.now.Add(silentTime + time.Second)
	if w.answer(0, flagACK); len(w.flows)+len(w.accounts) > 0 {
		t.Errorf("%d flows and %d accounts have not expired", len(w.flows), len(w.accounts))
	}
}

// FuzzGreeting checks that a verdict depends neither on how the stream is split, nor on what follows the judged bytes.
func FuzzGreeting(f *testing.F) {
	for _, seed := range [][]byte{hello(allowedName), inRecords(hello(otherName), 100), request(allowedName), request(otherName), []byte("SSH-2.0-x\n"), {0, 1}} {
		f.Add(seed, uint16(7))
	}

	f.Fuzz(func(t *testing.T, stream []byte, size uint16) {
		if len(stream) == 0 || len(stream) > 1<<13 {
			return
		}
		if g := readGreeting(stream); g.protocol != incomplete && readGreeting(stream[:g.size]) != g {
			t.Fatalf("%+v depends on later bytes", g)
		}

		for _, server := range []string{"192.0.2.1:443", "192.0.2.1:7"} {
			whole, split := newWire(t, "10.0.0.1:4000", server).connect(), newWire(t, "10.0.0.1:4000", server).connect()
			split.want("in segments", split.write(stream, int(size)+1), whole.write(stream, len(stream)))
			whole.Check(netstate.QueuedPacket{Packet: stream}, whole.now) // any bytes as a packet
		}
	})
}

// FuzzSegments lets a hostile client send pieces of an allowed and of a forbidden request, of which it can have any lost behind
// the checker. The server must never assemble anything but the allowed request.
func FuzzSegments(f *testing.F) {
	f.Add([]byte{0, 0, 255})
	f.Add([]byte{2, 0, 255, 1, 0, 255})
	f.Add([]byte{1, 0, 40, 0, 30, 255, 4, 0, 0, 0, 0, 255})
	f.Add([]byte{1, 20, 255, 0, 0, 20, 12, 0, 0, 1, 0, 255})
	streams := [][]byte{request(allowedName), request(otherName)}

	f.Fuzz(func(t *testing.T, script []byte) {
		w, received := connected(t), make(map[int]byte)
		var assembled []byte
		for step := range slices.Chunk(script[:len(script)/3*3], 3) {
			stream, isLost, flags := streams[step[0]&1], step[0]&2 != 0, flagACK|step[0]>>2&(flagFIN|flagSYN|flagRST|flagURG)
			start := int(step[1]) % len(stream)
			data := stream[start:min(start+int(step[2]), len(stream))]
			if verdict := w.send(start, flags, data); verdict == drop || verdict == reset || isLost {
				continue
			}

			for i, b := range data {
				received[start+i] = b // a later segment replaces bytes that the server has not read yet
			}
			for b, has := received[len(assembled)]; has; b, has = received[len(assembled)] {
				assembled = append(assembled, b)
			}

			isReleased := w.answer(len(assembled), flagACK) == release
			if (isReleased || len(assembled) == len(stream)) && !bytes.Equal(assembled, streams[0]) {
				t.Fatalf("the server has %q; released: %t", assembled, isReleased)
			}
			if isReleased {
				return
			}
		}

		for _, a := range w.accounts {
			if a.buffered > len(streams[0]) || a.flows != 1 || a.waiting != 1 {
				t.Fatalf("the account is %+v", a)
			}
		}
	})
}
