package connlimit_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// crowd enters clients at a level and remembers which of them have places.
type crowd struct {
	t     *testing.T
	order connlimit.Order
	held  map[string][]*connlimit.Place
}

func newCrowd(t *testing.T, order connlimit.Order) *crowd {
	return &crowd{t, order, make(map[string][]*connlimit.Place)}
}

// enter reports whether the client got a place; name is what held counts it by.
func (c *crowd) enter(name string, l *connlimit.Level, address string) bool {
	c.t.Helper()
	var p *connlimit.Place
	p, _ = l.Enter(netip.MustParseAddr(address), c.order, func() {
		c.held[name] = slices.DeleteFunc(c.held[name], func(other *connlimit.Place) bool { return other == p })
	})
	if p != nil {
		c.held[name] = append(c.held[name], p)
	}
	return p != nil
}

func (c *crowd) want(name string, places int) {
	c.t.Helper()
	if got := len(c.held[name]); got != places {
		c.t.Errorf("%s has %d places, want %d", name, got, places)
	}
}

// TestFloodIsNotFelt: whatever has taken all places, one client with little gets some.
func TestFloodIsNotFelt(t *testing.T) {
	const most = 60
	for name, test := range map[string]struct{ flooder, honest string }{
		"one address":                    {"192.0.2.1", "192.0.2.9"},
		"one address, IPv6":              {"2001:db8::1", "2001:db8::9"},
		"link-local":                     {"fe80::1%eth0", "fe80::9%eth0"},
		"addresses of a network":         {"192.0.2.N", "198.51.100.1"},
		"addresses of a link":            {"2001:db8::N", "2001:db8:0:1::1"},
		"links of a site":                {"2001:db8:0:N::1", "2001:db8:1::1"},
		"IPv4 in the form that IPv6 has": {"::ffff:192.0.2.N", "::ffff:198.51.100.1"},
	} {
		t.Run(name, func(t *testing.T) {
			all := connlimit.New(most)
			container, c := all.Below(0), newCrowd(t, connlimit.NewestFirst)
			port := container.Below(0)
			for i := range 10 * most {
				c.enter("flooder", port, strings.Replace(test.flooder, "N", strconv.Itoa(i%250+1), 1))
			}
			c.want("flooder", most)
			for i, l := range []*connlimit.Level{port, container.Below(0), all.Below(0).Below(0)} {
				for range 5 {
					if !c.enter(fmt.Sprint("honest ", i), l, test.honest) {
						t.Errorf("level %d: a client with little is refused", i)
					}
				}
			}
			for i := range 10 * most {
				c.enter("flooder", port, strings.Replace(test.flooder, "N", strconv.Itoa(i%250+1), 1))
			}
			for i := range 3 {
				c.want(fmt.Sprint("honest ", i), 5)
			}
			c.want("flooder", most-15)
		})
	}
}

// TestManyFlooded: the places are divided among all that are flooded, whichever was first,
// and there is one for what comes last.
func TestManyFlooded(t *testing.T) {
	all, c := connlimit.New(100), newCrowd(t, connlimit.NewestFirst)
	for i := range 9 {
		port := all.Below(0).Below(50)
		for range 1000 {
			c.enter(fmt.Sprint(i), port, "192.0.2.1")
		}
	}
	for i := range 9 {
		if got := len(c.held[fmt.Sprint(i)]); got < 10 || got > 13 {
			t.Errorf("container %d has %d places, want a ninth of 100", i, got)
		}
	}
	if !c.enter("last", all.Below(0).Below(50), "192.0.2.1") {
		t.Error("a container without connections gets none")
	}
}

// TestOldStays: connections that were there before a flood, from its very address, stay.
func TestOldStays(t *testing.T) {
	all, c := connlimit.New(10), newCrowd(t, connlimit.NewestFirst)
	port := all.Below(0)
	c.enter("old", port, "192.0.2.1")
	for range 20 {
		c.enter("flood", port, "192.0.2.1")
	}
	for i := range 5 {
		c.enter("others", port, fmt.Sprintf("192.0.2.%d", 2+i))
	}
	c.want("old", 1)
	c.want("others", 5)
	c.want("flood", 4)
}

// TestEquals: among clients that have one place each, a connection is refused, and a client
// of UDP takes the place of the one that was silent for longest.
func TestEquals(t *testing.T) {
	for order, gets := range map[connlimit.Order]bool{connlimit.NewestFirst: false, connlimit.SilentFirst: true} {
		port, c := connlimit.New(0).Below(3), newCrowd(t, order)
		for _, name := range []string{"1", "2", "3"} {
			c.enter(name, port, "192.0.2."+name)
		}
		if got := c.enter("4", port, "192.0.2.4"); got != gets {
			t.Errorf("order %d: a fourth client gets a place: %v", order, got)
		}
	}
	port, c := connlimit.New(3), newCrowd(t, connlimit.SilentFirst)
	for _, name := range []string{"a", "b", "c"} {
		c.enter(name, port, "192.0.2.1")
	}
	c.held["a"][0].Use()
	c.enter("d", port, "192.0.2.1")
	c.want("a", 1)
	c.want("b", 0)
}

// TestCounts enters and leaves at random, and wants the bounds to be kept, and nothing to
// be lost: in the end all places can be taken once more.
func TestCounts(t *testing.T) {
	const most, maxOfPort = 40, 15
	random := rand.New(rand.NewPCG(1, 2))
	all := connlimit.New(most)
	var ports []*connlimit.Level
	for range 3 {
		container := all.Below(0)
		ports = append(ports, container.Below(maxOfPort), container.Below(maxOfPort))
	}
	held := make([]map[*connlimit.Place]bool, len(ports))
	for i := range held {
		held[i] = make(map[*connlimit.Place]bool)
	}
	for range 200_000 {
		i := random.IntN(len(ports))
		if random.IntN(3) == 0 {
			for p := range held[i] {
				p.Leave()
				p.Leave()
				delete(held[i], p)
				break
			}
			continue
		}
		var from [4]byte
		binary.BigEndian.PutUint32(from[:], random.Uint32()&0x0303)
		var p *connlimit.Place
		// Ports 0, 2 and 4 are of UDP.
		p, _ = ports[i].Enter(netip.AddrFrom4(from), connlimit.Order(1-i%2), func() { delete(held[i], p) })
		if p != nil {
			held[i][p] = true
		} else if i%2 == 0 {
			t.Fatal("a client of UDP is refused")
		}
		sum := 0
		for _, of := range held {
			sum += len(of)
			if len(of) > maxOfPort {
				t.Fatalf("a port has %d places", len(of))
			}
		}
		if sum > most {
			t.Fatalf("there are %d places", sum)
		}
	}
	for _, of := range held {
		for p := range of {
			p.Leave()
		}
	}
	for i := range most {
		if _, displaced := all.Enter(netip.AddrFrom4([4]byte{byte(i)}), connlimit.NewestFirst, nil); displaced {
			t.Fatalf("%d places are lost", most-i)
		}
	}
}
