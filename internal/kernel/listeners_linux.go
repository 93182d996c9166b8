package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// translate writes a Listeners table in the calling thread's namespace. It then deletes the conntrack entries of UDP
// flows that began without the table, which would otherwise bypass it for as long as their clients keep sending.
func (c container) translate(ctx context.Context, want netstate.Listeners) error {
	closeSocket, err := nft.Listeners(listenersTable, want)
	c.closeLater(closeSocket)
	if err != nil {
		return err
	}

	var udp []conntrack.Publication
	for _, t := range want.Translations {
		if t.Protocol == netstate.UDP {
			udp = append(udp, conntrack.Publication{
				Protocol: uint8(t.Protocol), HostAddr: t.From.Addr(), HostPort: t.From.Port(),
				Target: t.To, TargetPort: t.From.Port(),
			})
		}
	}
	if len(udp) == 0 {
		return nil
	}

	connections, err := conntrack.Dial()
	if err != nil {
		return err
	}
	_, err = connections.Added(ctx, udp, nil) // deletes the flows that predate these ports
	return errors.Join(err, connections.Close())
}
