package portmap

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// candidates iterates over the host ports to try for a binding. For a port range, each candidate is the first port.
type candidates struct {
	first, last int
	from        int // the first port to try
	tried       int
	// dynamic is true if any free ephemeral port will do.
	dynamic bool
	// skip lists the reserved ports that a dynamic search must avoid.
	skip []netstate.PortRange
	// row is the number of consecutive ports that a dynamic search must find.
	row int
}

// candidates returns the host ports to try for a group of bindings that must share one port. The ports are taken from
// the first binding that has a host address. If no binding has a host address, there are no ports to try.
func (m *Mapper) candidates(ctx context.Context, group []cnm.PortBinding) (*candidates, error) {
	i := slices.IndexFunc(group, func(b cnm.PortBinding) bool { return b.HostIP.IsValid() })
	if i < 0 {
		return &candidates{}, nil
	}
	b := group[i]
	if b.HostPort != 0 {
		last := max(b.HostPort, b.HostPortEnd)
		return &candidates{first: int(b.HostPort), last: int(last), from: int(b.HostPort)}, nil
	}
	first, last, reserved, err := m.sockets.Ephemeral(ctx)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &candidates{first: int(first), last: int(last) - b.Count() + 1, from: int(m.next), dynamic: true, skip: reserved, row: b.Count()}
	if c.from < c.first || c.from > c.last {
		c.from = c.first
	}
	return c, nil
}

// next returns the next port to try.
func (c *candidates) next() (uint16, bool) {
	size := c.last - c.first + 1
	for c.tried < size {
		port := c.first + (c.from-c.first+c.tried)%size
		c.tried++
		skipped := func(r netstate.PortRange) bool { return int(r.First) < port+c.row && port <= int(r.Last) }
		if !slices.ContainsFunc(c.skip, skipped) {
			return uint16(port), true
		}
	}
	return 0, false
}

// advancePast makes the next dynamic search start after port. A port that was just released thus stays free for a while,
// so that late packets of its connections do not reach another container.
func (m *Mapper) advancePast(c *candidates, port uint16) {
	if !c.dynamic {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.next = port + 1
}

// exhausted returns the error to report when none of a binding's candidate host ports was free. If there was only one
// candidate, it returns the error in the "busy" parameter, which says who is using that port.
func (c *candidates) exhausted(b cnm.PortBinding, busy error) error {
	if c.first == c.last && busy != nil {
		return busy
	}
	return cnm.E(fmt.Sprintf("reserve %s port", netstate.Protocol(b.Protocol)), cnm.Exhausted,
		fmt.Errorf("all ports from %d to %d are in use or reserved", c.first, c.last))
}
