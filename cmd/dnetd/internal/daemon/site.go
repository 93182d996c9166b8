package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/paths"
	"github.com/docker/libnetwork/internal/cluster/relay"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
)

// pathTime is how long a join waits for a path to another host.
const pathTime = 10 * time.Second

// address returns the one that the user names, or the settings; the zero Addr if neither does.
func (p *part) address(ctx context.Context, asked netip.Addr, name string) (netip.Addr, error) {
	switch {
	case asked.IsValid() && name != "":
		return asked, cnm.E("", cnm.Invalid, errors.New("give an address or the name of one, not both"))
	case asked.IsValid():
		return asked.Unmap(), nil
	case name != "":
		return membership.Resolve(ctx, name)
	}
	var c engine.Config
	c.SetAddress(p.daemon.config.Cluster.Address)
	return c.Address, nil
}

func (p *part) relayDirectory() relay.Directory {
	return relay.Directory(filepath.Join(p.daemon.config.Daemon.ExecRoot, "relay"))
}

// newFinder returns what finds this host's paths. One that has just joined tests whether UDP reaches the others.
func (p *part) newFinder(host *membership.Host) (*paths.Finder, error) {
	key, err := p.folder.ReachKey()
	if err != nil {
		return nil, err
	}
	directory, err := filepath.Abs(string(p.folder))
	if err != nil {
		return nil, err
	}
	return paths.New(paths.Options{
		Node: host.ID, Key: key, Address: host.Address, NAT: host.NAT, Translated: host.Translated(), Detour: host.Detour,
		Relay: !host.NAT && !host.Detour && !host.Worker, Testing: p.joining && !host.Local.IsValid(), Blocked: p.folder.Blocked(),
		Entry: host.Door.Addr(), Members: p.Keepers, SetBlocked: p.folder.SetBlocked,
		Membership: directory, Directory: p.relayDirectory(), Log: p.daemon.log,
	}), nil
}

// testPath returns what is wrong with the data path of a host that has joined; empty if nothing is.
func (p *part) testPath(ctx context.Context) (warning string) {
	ctx, cancel := context.WithTimeout(ctx, pathTime)
	defer cancel()
	p.mu.Lock()
	finder := p.finder
	p.mu.Unlock()
	open := fmt.Sprintf("open UDP ports %d-%d on the hosts and between them", cluster.OtherPort, cluster.EncryptedPort)
	switch verdict := finder.Await(ctx); {
	case verdict == paths.Direct:
		return ""
	case verdict == paths.Relayed:
		return "UDP does not reach the other hosts directly, so encrypted networks use a relay, which is slower; for a direct path, " + open
	case finder.Trouble() != nil:
		return "cannot test the path to the other hosts: " + finder.Trouble().Error()
	}
	return fmt.Sprintf("no other host answers, so containers will not reach each other; %s, or TCP port %d on a host that is to relay", open, relay.Port)
}

// table returns what this host knows of the others, for the door.
func (p *part) table() (*store.Table, error) {
	s := p.daemon.gate.current.Load()
	if s == nil || s.engine.Inside().Shared == nil {
		return nil, cnm.E("", cnm.Unavailable, errors.New("the daemon is starting; try again"))
	}
	return s.engine.Inside().Shared, nil
}

// traverses returns an error unless all hosts can find paths through NAT.
func (p *part) traverses() error {
	t, err := p.table()
	if err != nil {
		return err
	}
	if old := t.Legacy(); len(old) > 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("this host is behind NAT, which hosts of an older release cannot reach; upgrade %s", strings.Join(old, ", ")))
	}
	return nil
}

// admitsOlder is a membership.Door.AdmitsOlder.
func (p *part) admitsOlder(format int) error {
	t, err := p.table()
	if err != nil {
		return err
	}
	return t.AdmitsFormat(format)
}

// ownAddress returns the address from which this host reaches the others now; the zero Addr if that is not known.
func (p *part) ownAddress(ctx context.Context) netip.Addr {
	host, _ := p.state()
	s := p.daemon.gate.current.Load()
	switch {
	case s == nil || host == nil:
		return netip.Addr{}
	case host.NAT:
		return s.engine.Inside().Source(ctx, host.Door.Addr())
	case host.Translated():
		return s.engine.Inside().Address(ctx)
	}
	return s.engine.Inside().Self().Address
}

// noteLocal stores a new private address of a host behind NAT, whose address in the cluster stays.
func (p *part) noteLocal(address netip.Addr) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.host == nil || !address.IsValid() || address == p.host.Local {
		return nil
	}
	is := *p.host
	is.Local = address
	if err := p.folder.Update(is); err != nil {
		return err
	}
	p.know(&is)
	return nil
}

// mayKeep reports whether a host can become an etcd member beside the one at own: all must be able to call it, and it them.
func mayKeep(h engine.ClusterHost, own netip.Addr) bool {
	return h.Address.IsValid() && h.Address.Is4() == own.Is4() && (h.Reach == nil || !h.Reach.Detour)
}
