package kernel

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/netstate"
)

func (f *firewall) limitsConnections() bool {
	return f.options.ConnectionLimit >= 0 && f.options.Backend != NoFirewall
}

// connectionLimit returns the configured per-container connection limit or, by default, half of nf_conntrack_max. It
// returns zero (no limit) if the conntrack table has no maximum.
func (f *firewall) connectionLimit() int {
	if f.options.ConnectionLimit > 0 {
		return f.options.ConnectionLimit
	}
	s, err := f.h.space("")
	if err != nil {
		return 0 // the host is closed
	}
	defer s.release()
	text, err := s.sysctls.Read("net/netfilter/nf_conntrack_max")
	size, notNumber := strconv.Atoi(strings.TrimSpace(text))
	if err = errors.Join(err, notNumber); err != nil {
		f.h.log.Warn("containers have no connection limit, because the size of the conntrack table is unknown; set conntracklimit", "error", err)
	}
	return size / 2
}

// ConnectionLimit implements Firewall. It returns the per-container connection limit and its drop counters from
// nftables.
func (f *firewall) ConnectionLimit(ctx context.Context) (netstate.ConnectionLimit, error) {
	if !f.limitsConnections() {
		return netstate.ConnectionLimit{}, nil
	}
	tables, err := packetLog{f}.tables(ctx)
	if errors.Is(err, cnm.Unsupported) {
		err = cnm.E("", cnm.Unsupported, errors.New("this kernel has no nftables (CONFIG_NF_TABLES)"))
	}
	if err != nil {
		return netstate.ConnectionLimit{}, err
	}
	return tables.ConnectionLimit()
}

// Tracked implements Firewall. It counts conntrack entries by source address. It returns nil if the table has fewer
// entries than the given minimum.
func (f *firewall) Tracked(ctx context.Context, least int) (out map[netip.Addr]int, err error) {
	err = f.inside(func() error {
		tracker, err := conntrack.Dial()
		if err != nil {
			return err
		}
		total, err := tracker.Count(ctx)
		if err == nil && total >= least {
			out, err = tracker.BySource(ctx)
		}
		return errors.Join(err, tracker.Close())
	})
	return out, err
}
