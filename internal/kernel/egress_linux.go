package kernel

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nfqueue"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// egressFilter returns the nftables filter that holds the egress policy tables, or an Unsupported error if there is
// none.
func (f *firewall) egressFilter(ctx context.Context) (*nft.Filter, error) {
	used, err := f.use(ctx)
	if err != nil {
		return nil, err
	}
	own, _ := used.(*nft.Filter)
	if g, is := used.(guarded); is {
		own = g.guard
	}
	if own == nil {
		return nil, cnm.E("", cnm.Unsupported, errors.New("egress policies require nftables, and a firewall backend"))
	}
	return own, nil
}

// Grant implements Firewall. It updates the nftables sets that let containers with egress policies reach addresses from
// DNS answers.
func (f *firewall) Grant(ctx context.Context, grants []netstate.Grant) error {
	own, err := f.egressFilter(ctx)
	if err != nil {
		return err
	}
	return own.Grant(grants)
}

// Granted implements Firewall. It reads from nftables the addresses that DNS answers have allowed.
func (f *firewall) Granted(ctx context.Context) ([]netstate.Grant, error) {
	own, err := f.egressFilter(ctx)
	if err != nil {
		return nil, err
	}
	return own.Granted()
}

// GrantsInUse implements Firewall. It returns the DNS-allowed addresses that containers have recently sent packets to.
func (f *firewall) GrantsInUse(ctx context.Context) ([]netstate.Grant, error) {
	own, err := f.egressFilter(ctx)
	if err != nil {
		return nil, err
	}
	return own.GrantsInUse()
}

// CanCheckNames implements Firewall. It tests the kernel once.
func (f *firewall) CanCheckNames(ctx context.Context) error {
	own, err := f.egressFilter(ctx)
	if err != nil {
		return err
	}
	return own.CanCheckNames()
}

// CheckNames implements Firewall. It binds to our netfilter queues.
func (f *firewall) CheckNames(_ context.Context, check func(netstate.QueuedPacket) netstate.QueueVerdict, failed func(error)) error {
	enforced, audited := nft.Options{Table: f.table()}.Queues()
	var reader *nfqueue.Reader
	if err := f.inside(func() (err error) {
		reader, err = nfqueue.Open(nfqueue.Queue{Number: enforced}, nfqueue.Queue{Number: audited, FailOpen: true})
		return err
	}); err != nil {
		return err
	}

	closeReader := sync.OnceFunc(func() { _ = reader.Close() })
	stop := context.AfterFunc(f.h.ctx, closeReader)
	f.h.watchers.Go(func() {
		err := reader.Serve(func(p nfqueue.Packet) nfqueue.Verdict {
			verdict := check(netstate.QueuedPacket{Packet: p.Payload, FromServer: p.Hook == unix.NF_INET_POST_ROUTING, Audit: p.Queue == audited})
			return nfqueue.Verdict{Accept: verdict != netstate.QueueDrop, Mark: nft.MarkFor(verdict, p.Mark)}
		})
		closeReader()
		if stop() {
			failed(err)
		}
	})

	return nil
}

// Hold implements Firewall. It starts or stops dropping traffic from new ports of another program's bridge.
func (f *firewall) Hold(ctx context.Context, want *netstate.Hold) error {
	own, err := f.egressFilter(ctx)
	if want == nil && errors.Is(err, cnm.Unsupported) {
		return nil
	}
	if err != nil {
		return err
	}
	return own.Hold(want, func() ([]string, error) { return f.portsOf(ctx, want.Bridge) })
}

// portsOf returns the names of a bridge's ports, or nil if the bridge does not exist.
func (f *firewall) portsOf(ctx context.Context, bridge string) (names []string, _ error) {
	s, err := f.h.space("")
	if err != nil {
		return nil, err
	}
	defer s.release()
	links, err := s.conn.Links(ctx)
	i := slices.IndexFunc(links, func(l rtnl.Link) bool { return l.Name == bridge })
	for _, l := range links {
		if i >= 0 && l.Master == links[i].Index {
			names = append(names, l.Name)
		}
	}
	return names, err
}

func validateEgress(i netstate.Intent) error {
	switch {
	case i.Kind == netstate.Narrow, i.Kind == netstate.Internet, i.Kind == netstate.Egress, i.Kind == netstate.Await:
		return validateName(i.Link)
	case i.Kind == netstate.Resolve && i.Source.Is4() != i.Target.Is4():
		return errors.New("the DNS server is of another family than its client")
	case i.Kind == netstate.Resolve:
		return errors.Join(validateName(i.Link), validateAddress(i.Source), validateAddress(i.Target))
	}
	return errors.Join(validateAddress(i.Target), validatePrefix(i.Prefix))
}
