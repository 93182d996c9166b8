package resolver_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// behaviour is what a name server does with a message that came by a network: it answers
// after a while, or never if the answer is nil.
type behaviour func(network string, m *dns.Msg) (answer *dns.Msg, after time.Duration)

// scripted is a name server without a network. It answers each message apart.
type scripted struct {
	behave behaviour
	// refuse, if it is set, is what each attempt to connect gets.
	refuse error
	udp    atomic.Int64 // messages
	tcp    atomic.Int64
	group  sync.WaitGroup
}

func (s *scripted) dial(_ context.Context, network, _ string) (net.Conn, error) {
	if s.refuse != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: s.refuse}
	}
	here, there := net.Pipe()
	s.group.Go(func() {
		defer func() { _ = there.Close() }()
		var write sync.Mutex
		for {
			m, err := s.read(there, network)
			if err != nil {
				return
			}
			answer, after := s.behave(network, m)
			if answer == nil {
				continue
			}
			s.group.Go(func() {
				time.Sleep(after)
				raw, _ := answer.Pack()
				if network == "tcp" {
					raw = append(binary.BigEndian.AppendUint16(nil, uint16(len(raw))), raw...)
				}
				write.Lock()
				defer write.Unlock()
				_, _ = there.Write(raw) // the other side may have closed
			})
		}
	})
	return here, nil
}

func (s *scripted) read(conn net.Conn, network string) (*dns.Msg, error) {
	buffer := make([]byte, 4096)
	var n int
	var err error
	if network == "tcp" {
		s.tcp.Add(1)
		if _, err = io.ReadFull(conn, buffer[:2]); err == nil {
			n, err = io.ReadFull(conn, buffer[:binary.BigEndian.Uint16(buffer)])
		}
	} else {
		n, err = conn.Read(buffer)
		s.udp.Add(1)
	}
	m := new(dns.Msg)
	if err == nil {
		err = m.Unpack(buffer[:n])
	}
	return m, err
}

// upstream is the server as it is asked from a place.
func (s *scripted) upstream(place string) resolver.Upstream {
	return resolver.Upstream{Key: place, Address: netip.MustParseAddrPort("192.0.2.53:53"), Dial: s.dial}
}

// says answers with an address after a while, and knows says that there is no such name.
func says(t testing.TB, address string, after time.Duration) behaviour {
	return func(_ string, m *dns.Msg) (*dns.Msg, time.Duration) {
		return replies(t, 0, m.Question[0].Name+" 0 IN A "+address)(m), after
	}
}

func code(rcode int, after time.Duration) behaviour {
	return func(_ string, m *dns.Msg) (*dns.Msg, time.Duration) { return new(dns.Msg).SetRcode(m, rcode), after }
}

func mute(string, *dns.Msg) (*dns.Msg, time.Duration) { return nil, 0 }

// asking is a server whose upstreams are scripted, in a bubble where time passes at once.
type asking struct {
	*memory
	t *testing.T
}

func askThrough(t *testing.T, servers []*scripted, upstreams func() []resolver.Upstream, fn func(*asking)) {
	t.Helper()
	faketime.Test(t, func(t *testing.T) {
		socket := newMemory()
		f := resolver.NewForwarder(resolver.ForwarderOptions{})
		s := resolver.Serve(datagram.New(socket), nil, resolver.Options{View: fixed(small()), Forwarder: f, Upstreams: through(upstreams()...)})
		fn(&asking{socket, t})
		_, _ = s.Close(), f.Close()
		for _, server := range servers {
			server.group.Wait()
		}
	})
}

// wants asks for a name, and compares the address or the code, and the time that it takes.
func (a *asking) wants(q *dns.Msg, want string, after time.Duration) {
	a.t.Helper()
	start := time.Now()
	answer := a.exchange(a.t, q)
	got := dns.RcodeToString[answer.Rcode]
	if len(answer.Answer) > 0 {
		got = strings.TrimPrefix(answer.Answer[0].String(), answer.Answer[0].Header().String())
	}
	if took := time.Since(start); got != want || took != after {
		a.t.Errorf("%s after %v, want %s after %v", got, took, want, after)
	}
}

func plainQuery(name string) *dns.Msg { return question(name, dns.TypeA) }

// TestLateAnswers has servers that take longer than the next one is waited for.
func TestLateAnswers(t *testing.T) {
	const one, two = "192.0.2.1", "192.0.2.2"
	ms := time.Millisecond
	for _, test := range []struct {
		name    string
		servers []behaviour
		want    string
		after   time.Duration
	}{
		{"one server, 2.5 s", []behaviour{says(t, one, 2500*ms)}, one, 2500 * ms},
		{"one server, 4.4 s", []behaviour{says(t, one, 4400*ms)}, one, 4400 * ms},
		{"one server, 6 s", []behaviour{says(t, one, 6000*ms)}, "SERVFAIL", 4500 * ms},
		{"the second one is silent", []behaviour{says(t, one, 2500*ms), mute}, one, 2500 * ms},
		{"the second one fails", []behaviour{says(t, one, 3900*ms), code(dns.RcodeServerFailure, 0)}, one, 3900 * ms},
		{"the second one refuses", []behaviour{says(t, one, 2500*ms), code(dns.RcodeRefused, 0)}, one, 2500 * ms},
		{"the second one does not know the name", []behaviour{says(t, one, 2500*ms), code(dns.RcodeNameError, 0)}, one, 2500 * ms},
		{"the second one is quick", []behaviour{says(t, one, 2500*ms), says(t, two, 0)}, two, 2000 * ms},
		{"the second one is slow, too", []behaviour{says(t, one, 2500*ms), says(t, two, 2500*ms)}, one, 2500 * ms},
		{"the first one is dead, and there is no such name", []behaviour{mute, code(dns.RcodeNameError, 0)}, "NXDOMAIN", 4250 * ms},
		{"there is no such name", []behaviour{code(dns.RcodeNameError, 2500*ms), code(dns.RcodeNameError, 0)}, "NXDOMAIN", 2500 * ms},
		{"two are dead", []behaviour{mute, mute, says(t, one, 0)}, one, 4000 * ms},
	} {
		t.Run(test.name, func(t *testing.T) {
			var servers []*scripted
			for _, behave := range test.servers {
				servers = append(servers, &scripted{behave: behave})
			}
			list := func() (out []resolver.Upstream) {
				for i, s := range servers {
					out = append(out, s.upstream(string(rune('a'+i))))
				}
				return out
			}
			askThrough(t, servers, list, func(a *asking) {
				a.wants(plainQuery("example.com"), test.want, test.after)
				if test.want == "SERVFAIL" {
					// libc asks again then, and finds what has come for the first question.
					a.wants(plainQuery("example.com"), one, 1500*ms)
				}
			})
		})
	}
}

// A relay gets a slow query once, and a lost one again when a client would repeat it. Its late answer reaches the client.
func TestRelayIsNotAskedTwice(t *testing.T) {
	var losesNext atomic.Bool
	relay := &scripted{behave: func(network string, m *dns.Msg) (*dns.Msg, time.Duration) {
		if losesNext.Swap(false) {
			return nil, 0
		}
		return says(t, "192.0.2.1", 3*time.Second)(network, m)
	}}
	upstream := relay.upstream("a")
	upstream.Relay = true

	askThrough(t, []*scripted{relay}, through(upstream), func(a *asking) {
		a.wants(plainQuery("example.com").SetEdns0(1232, false), "192.0.2.1", 3*time.Second)
		if sent := relay.udp.Load(); sent != 1 {
			a.t.Errorf("the relay got %d queries, want 1", sent)
		}

		losesNext.Store(true)
		a.wants(plainQuery("example.org"), "192.0.2.1", 8*time.Second)
	})
}

// TestDeadServerCostsLittle has a dead server before a good one: it is soon asked no more,
// and found when it is back.
func TestDeadServerCostsLittle(t *testing.T) {
	var back atomic.Bool
	first := &scripted{behave: func(network string, m *dns.Msg) (*dns.Msg, time.Duration) {
		if !back.Load() {
			return nil, 0
		}
		return says(t, "192.0.2.1", 0)(network, m)
	}}
	second := &scripted{behave: says(t, "192.0.2.2", 0)}
	servers := []*scripted{first, second}
	list := func() []resolver.Upstream { return []resolver.Upstream{first.upstream("a"), second.upstream("b")} }
	askThrough(t, servers, list, func(a *asking) {
		a.wants(plainQuery("example.com"), "192.0.2.2", 2*time.Second)
		a.wants(plainQuery("example.com"), "192.0.2.2", 2*time.Second)
		for range 60 {
			a.wants(plainQuery("example.com"), "192.0.2.2", 0)
			time.Sleep(time.Second)
		}
		back.Store(true)
		time.Sleep(5 * time.Second)
		a.wants(plainQuery("example.com"), "192.0.2.2", 0) // which finds out
		faketime.Wait()
		a.wants(plainQuery("example.com"), "192.0.2.1", 0)
	})
}

// TestServersWithoutEDNS drop what has an OPT record, as some home routers do.
func TestServersWithoutEDNS(t *testing.T) {
	drops := &scripted{behave: func(network string, m *dns.Msg) (*dns.Msg, time.Duration) {
		if m.IsEdns0() != nil {
			return nil, 0
		}
		return says(t, "192.0.2.1", 0)(network, m)
	}}
	list := func() []resolver.Upstream { return []resolver.Upstream{drops.upstream("")} }
	edns := func() *dns.Msg { return plainQuery("example.com").SetEdns0(1232, false) }
	askThrough(t, []*scripted{drops}, list, func(a *asking) {
		a.wants(plainQuery("example.com"), "192.0.2.1", 0)
		a.wants(edns(), "192.0.2.1", time.Second)
		for range 9 {
			a.wants(edns(), "192.0.2.1", 0)
			a.wants(plainQuery("example.com"), "192.0.2.1", 0)
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute) // the router may be another one by now
		a.wants(edns(), "192.0.2.1", time.Second)
		// DNSSEC needs EDNS: there is no use in leaving it out at once.
		a.wants(plainQuery("example.com").SetEdns0(1232, true), "192.0.2.1", time.Second)
	})
}

// TestDatagramsOnly has a server that does not answer by TCP, and cuts what is longer than
// the client says that it takes.
func TestDatagramsOnly(t *testing.T) {
	long := strings.Repeat("x", 200)
	for name, refuse := range map[string]bool{"refuses TCP": true, "is silent by TCP": false} {
		t.Run(name, func(t *testing.T) {
			s := &scripted{behave: func(network string, m *dns.Msg) (*dns.Msg, time.Duration) {
				if network == "tcp" {
					return nil, 0
				}
				r := replies(t, 0, "example.com. 0 IN TXT "+long+"\nexample.com. 0 IN TXT "+long+"y\nexample.com. 0 IN TXT "+long+"z")(m)
				if m.IsEdns0() == nil {
					r.Truncate(dns.MinMsgSize)
				}
				return r, 0
			}}
			list := func() []resolver.Upstream {
				u := s.upstream("")
				u.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
					if network == "tcp" && refuse {
						return nil, syscall.ECONNREFUSED
					}
					return s.dial(ctx, network, address)
				}
				return []resolver.Upstream{u}
			}
			askThrough(t, []*scripted{s}, list, func(a *asking) {
				after := time.Second
				if refuse {
					after = 0
				}
				start := time.Now()
				got := a.exchange(t, question("example.com", dns.TypeTXT))
				if took := time.Since(start); !got.Truncated || len(got.Answer) != 2 || took != after {
					t.Errorf("after %v: %s, want what fits of a whole answer after %v", took, summary(got), after)
				}
			})
		})
	}
}

// TestFallback has servers that cannot be reached from the container, and from the host can.
func TestFallback(t *testing.T) {
	host := &scripted{behave: says(t, "192.0.2.1", 0)}
	for name, test := range map[string]struct {
		inside *scripted
		first  time.Duration
		other  bool // there is a place to turn to
		want   string
	}{
		"no route":      {&scripted{refuse: syscall.ENETUNREACH}, 0, true, "192.0.2.1"},
		"no neighbour":  {&scripted{refuse: syscall.EHOSTUNREACH}, 0, true, "192.0.2.1"},
		"not permitted": {&scripted{refuse: syscall.EPERM}, 0, true, "192.0.2.1"},
		"refused":       {&scripted{refuse: syscall.ECONNREFUSED}, 0, true, "192.0.2.1"},
		"silent":        {&scripted{behave: mute}, time.Second, true, "192.0.2.1"},
		"not known":     {&scripted{behave: code(dns.RcodeRefused, 0)}, 0, true, "192.0.2.1"},
		"reachable":     {&scripted{behave: says(t, "192.0.2.2", 0)}, 0, true, "192.0.2.2"},
		"nowhere else":  {&scripted{refuse: syscall.ENETUNREACH}, 0, false, "SERVFAIL"},
	} {
		t.Run(name, func(t *testing.T) {
			list := func() []resolver.Upstream {
				u, other := test.inside.upstream("container"), host.upstream("")
				if test.other {
					u.Fallback = &other
				}
				return []resolver.Upstream{u}
			}
			askThrough(t, []*scripted{test.inside, host}, list, func(a *asking) {
				a.wants(plainQuery("one.example"), test.want, test.first)
				a.wants(plainQuery("two.example"), test.want, test.first)
				a.wants(plainQuery("three.example"), test.want, 0) // the way is known by now
			})
		})
	}
}

// TestHowServersAreAsked has options of resolv.conf that are about the servers.
func TestHowServersAreAsked(t *testing.T) {
	dead, good := &scripted{behave: mute}, &scripted{behave: says(t, "192.0.2.1", 0)}
	slow := &scripted{behave: says(t, "192.0.2.1", 8*time.Second)}
	ask := func(name string, after time.Duration, servers []*scripted, change func(*resolver.Upstream)) {
		t.Run(name, func(t *testing.T) {
			list := func() (out []resolver.Upstream) {
				for i, s := range servers {
					u := s.upstream(string(rune('a' + i)))
					change(&u)
					out = append(out, u)
				}
				return out
			}
			askThrough(t, servers, list, func(a *asking) { a.wants(plainQuery("example.com"), "192.0.2.1", after) })
		})
	}
	ask("clients wait for a second", 500*time.Millisecond, []*scripted{dead, good}, func(u *resolver.Upstream) { u.Timeout = time.Second })
	ask("clients wait for ten seconds", 8*time.Second, []*scripted{slow}, func(u *resolver.Upstream) { u.Timeout = 10 * time.Second })
	before := good.udp.Load()
	ask("by TCP", 0, []*scripted{good}, func(u *resolver.Upstream) { u.Stream = true })
	if good.udp.Load() != before || good.tcp.Load() == 0 {
		t.Errorf("%d datagrams and %d messages by TCP, want TCP only", good.udp.Load()-before, good.tcp.Load())
	}
}
