package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nflog"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

type packetLog struct{ *firewall }

// PacketLog implements Host. It returns a reader for the firewall's logged packets and counters.
func (h *host) PacketLog() sys.PacketLog { return packetLog{&h.firewall} }

// tables returns the nftables filter that holds the policy rules.
func (l packetLog) tables(ctx context.Context) (*nft.Filter, error) {
	filter, err := l.use(ctx)
	if err != nil {
		return nil, err
	}
	if g, is := filter.(guarded); is && g.guard != nil {
		return g.guard, nil
	}
	if tables, is := filter.(*nft.Filter); is {
		return tables, nil
	}
	return nil, cnm.E("", cnm.Unsupported, errors.New("flows need nftables (CONFIG_NF_TABLES), and a firewall backend other than none"))
}

// Read implements sys.PacketLog. It subscribes to our nflog group, and calls deliver from a new goroutine.
func (l packetLog) Read(ctx context.Context, deliver func([]netstate.LoggedPacket, uint64), failed func(error)) (stop func(), err error) {
	if _, err := l.tables(ctx); err != nil {
		return nil, err
	}
	var reader *nflog.Reader
	if err := l.inside(func() (err error) {
		reader, err = nflog.Open(nft.Options{Table: l.table()}.LogGroup())
		return err
	}); err != nil {
		return nil, err
	}
	reading, cancel := context.WithCancel(l.h.ctx)
	closed, done := make(chan struct{}), make(chan struct{})
	l.logReader.Store(reader)
	context.AfterFunc(reading, func() { l.logReader.CompareAndSwap(reader, nil); _ = reader.Close(); close(closed) })
	l.h.watchers.Go(func() {
		defer func() { cancel(); <-closed; close(done) }()
		for {
			packets, lost, err := reader.Read()
			if reading.Err() != nil {
				return
			}
			if err != nil {
				failed(err)
				return
			}
			deliver(packets, lost)
		}
	})
	return func() { cancel(); <-done }, nil
}

// Flush implements sys.PacketLog.
func (l packetLog) Flush(ctx context.Context) error {
	if reader := l.logReader.Load(); reader != nil {
		return reader.Flush(ctx)
	}
	return nil
}

// RememberPort implements sys.PacketLog.
func (l packetLog) RememberPort(name string) {
	if reader := l.logReader.Load(); reader != nil {
		reader.RememberPort(name)
	}
}

// Counters implements sys.PacketLog. It reads the policies' packet counters from nftables.
func (l packetLog) Counters(ctx context.Context) (netstate.VerdictCounters, error) {
	tables, err := l.tables(ctx)
	if err != nil {
		return netstate.VerdictCounters{}, err
	}
	return tables.Counters(l.ingressTable())
}

// CanTrace implements sys.PacketLog. It returns an error if the kernel cannot log new connections.
func (l packetLog) CanTrace(ctx context.Context) error {
	tables, err := l.tables(ctx)
	if err != nil {
		return err
	}
	return tables.CanTrace()
}
