package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// begin starts what the membership needs; the member of the store is nil on a host without one. The flags are for its first start.
func (p *part) begin(flags ...string) (*storeProcess, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	host, err := p.folder.Load()
	if err != nil {
		return nil, err
	}
	access, err := p.folder.Access(host)
	if err != nil {
		return nil, err
	}
	door, err := p.newDoor()
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return nil, err
	}
	finder, err := p.newFinder(host)
	if err != nil {
		return nil, err
	}
	client, err := members.Open(host, access)
	if err != nil {
		return nil, err
	}
	p.noteBoot()
	if host.Member {
		p.store = startStore(p.folder, p.daemon.log, flags...)
	}
	u := &upkeep{part: p, client: client, heard: make(map[string]sign), stopListening: func() {}}
	p.stop = append(p.stop, background(context.Background(), func(ctx context.Context) {
		u.listen(ctx, door, host)
		u.run(ctx)
	}))
	p.know(host)
	p.door, p.access, p.finder = door, access, finder
	return p.store, nil
}

// background runs a function in a goroutine, and returns what cancels it and waits for it.
func background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() { run(ctx) })
	return func() { cancel(); group.Wait() }
}

// newDoor returns the door of a host that has the CA key; elsewhere the error is NotFound.
func (p *part) newDoor() (*membership.Door, error) {
	door, err := membership.OpenDoor(p.folder, p.openStore, p.daemon.log)
	if err == nil {
		door.Tunnel, door.Enforced, door.Traverses = p.tunnelAnswers, p.enforced, p.traverses
		mask, _ := configfile.ParseServiceMask(p.daemon.config.Dnet.ServiceMask) // it was checked
		door.AdmitsOlder, door.MostHosts = p.admitsOlder, cluster.MostHosts(mask)
	}
	return door, err
}

// enforced returns an error unless all etcd members enforce roles.
func (p *part) enforced(ctx context.Context) error {
	host, access := p.credentials()
	if host == nil {
		return errOutside
	}
	// Learners serve no writes. The leader removes those of an older release once there is a worker.
	client, err := members.Open(host, access)
	if err != nil {
		return err
	}
	defer client.Close()
	all, err := client.List(ctx)
	if err != nil {
		return err
	}
	var voters []netip.AddrPort
	for _, m := range all {
		if !m.Learner {
			voters = append(voters, netip.AddrPortFrom(m.Address, membership.StorePort))
		}
	}
	return members.Enforced(ctx, voters, access)
}

// listen serves the door, in place of what was served before. Without a door, the host only proves its identity. Unless the user has
// chosen its address, the door is also open in the other IP family, for hosts that have only that.
func (u *upkeep) listen(ctx context.Context, door *membership.Door, host *membership.Host) {
	u.stopListening()
	if host.NAT {
		return
	}
	at := netip.AddrPortFrom(host.ListenAddress(), membership.DoorPort).String()
	u.stopListening = background(ctx, func(ctx context.Context) {
		if door != nil && !host.Named {
			defer background(ctx, func(ctx context.Context) { serveOtherFamily(ctx, door, host.Address) })()
		}
		for logged := false; ; logged = true { // while the host boots, the address may not exist yet
			listener, err := net.Listen("tcp", at)
			if err == nil && door != nil {
				err = door.Serve(ctx, listener)
			} else if err == nil {
				err = u.folder.ServeIdentity(ctx, listener, u.daemon.log)
			}
			if ctx.Err() == nil && door != nil {
				u.daemon.log.Error("cannot accept join requests on this host; retrying", "at", at, "error", err)
			} else if ctx.Err() == nil && !logged {
				u.daemon.log.Warn("cannot prove this host's identity to other hosts; retrying", "at", at, "error", err)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(openTime):
			}
		}
	})
}

// serveOtherFamily serves the door at all addresses of the IP family that own is not of, if the host has that family.
func serveOtherFamily(ctx context.Context, door *membership.Door, own netip.Addr) {
	network := "tcp6"
	if own.Is6() {
		network = "tcp4"
	}
	if listener, err := net.Listen(network, fmt.Sprint(":", membership.DoorPort)); err == nil {
		_ = door.Serve(ctx, listener) // the host's own address is the one that must work
	}
}

// credentials returns the host, nil outside a cluster, and how it connects to etcd.
func (p *part) credentials() (*membership.Host, membership.Access) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.host, p.access
}

// health returns the state of the store and of this host's identity; nil outside a cluster.
func (p *part) health(ctx context.Context) *membership.Health {
	host, access := p.credentials()
	if host == nil {
		return nil
	}
	out := new(membership.Health)
	if certificate, err := p.folder.Certificate(); err == nil {
		out.Starts, out.Expires = certificate.NotBefore, certificate.NotAfter
	}
	if certificate, err := p.folder.AuthorityCertificate(); err == nil {
		out.CAStarts, out.CAExpires = certificate.NotBefore, certificate.NotAfter
	}
	if why := p.held.Load(); why != nil {
		out.Held = *why
	} else {
		out.Members = members.Survey(ctx, host, access)
	}
	return out
}
