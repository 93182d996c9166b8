package manager

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// OpenStream implements httpserver.Membership. Of two hosts that can both accept connections, the one with the lower ID dials.
func (m *Manager) OpenStream(ctx context.Context, hostID, ticket string) (net.Conn, error) {
	own, _ := m.state()
	if own == nil {
		return nil, cnm.E("", cnm.Unsupported, errors.New("this host has no cluster certificate"))
	}
	table, err := m.table()
	if err != nil {
		return nil, err
	}

	others := table.Others()
	i := slices.IndexFunc(others, func(h cluster.Host) bool { return h.ID == hostID })
	if i < 0 {
		return nil, cnm.E("", cnm.NotFound, errors.New("the other host is not in this host's cluster"))
	}

	key, address := membership.StreamKey{Host: hostID, Ticket: ticket}, others[i].Address
	switch {
	case !address.IsValid() && own.NAT:
		return nil, cnm.E("", cnm.Unavailable, errors.New("neither host accepts connections"))
	case address.IsValid() && (own.NAT || own.ID < hostID):
		return m.dir.DialStream(ctx, netip.AddrPortFrom(address, membership.JoinPort), key)
	default:
		return m.dir.Streams.Await(ctx, key)
	}
}
