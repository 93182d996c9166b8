package manager

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/paths"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// pathTimeout is how long a join waits for a path to another host.
const pathTimeout = 10 * time.Second

func (m *Manager) relayDirectory() relay.Directory {
	return relay.Directory(filepath.Join(m.ExecRoot, "relay"))
}

// StopRelay stops dnet-relay, which otherwise outlives the daemon.
func (m *Manager) StopRelay() error { return m.relayDirectory().Stop() }

// newFinder returns the host's NAT path finder, or nil if NAT traversal is off. During a join, the finder also tests
// whether UDP reaches other hosts.
func (m *Manager) newFinder(host *membership.Host) (*paths.Finder, error) {
	if m.NoNATTraversal {
		return nil, nil
	}
	key, err := m.dir.ReachKey()
	if err != nil {
		return nil, err
	}
	directory, err := filepath.Abs(string(m.dir.Directory))
	if err != nil {
		return nil, err
	}
	return paths.New(paths.Options{
		Node: host.ID, Key: key, Address: host.Address, NAT: host.NAT, Translated: host.Translated(), Detour: host.Detour,
		Relay: !host.NAT && !host.Detour && !host.Worker, Testing: m.joining && !host.Local.IsValid(), Blocked: m.dir.Blocked(),
		Entry: host.JoinServer.Addr(), Members: m.current.Members, SetBlocked: m.dir.SetBlocked,
		Membership: directory, Directory: m.relayDirectory(), Log: m.Log,
	}), nil
}

// testPath tests the data path of a host that has just joined. It returns a warning, or "" if the path is direct.
func (m *Manager) testPath(ctx context.Context) (warning string) {
	m.mu.Lock()
	finder := m.finder
	m.mu.Unlock()
	if finder == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, pathTimeout)
	defer cancel()
	open := fmt.Sprintf("open UDP ports %d-%d on the hosts and between them", cluster.OtherPort, cluster.EncryptedPort)
	switch verdict := finder.Await(ctx); {
	case verdict == paths.Direct:
		return ""
	case verdict == paths.Relayed:
		return "UDP does not reach the other hosts directly, so encrypted networks use a relay, which is slower; for a direct path, " + open
	case finder.Status().Trouble != nil:
		return "cannot test the path to the other hosts: " + finder.Status().Trouble.Error()
	}
	return fmt.Sprintf("no other host answers, so containers will not reach each other; %s, or TCP port %d on a host that is to relay", open, relay.Port)
}
