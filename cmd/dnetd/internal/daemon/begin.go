package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/membership"
	"github.com/docker/libnetwork/internal/membership/members"
)

// begin starts what the membership needs; the member of the store is nil on a host without one. The flags are for its first start.
func (p *part) begin(flags ...string) (*storeProcess, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	host, err := p.folder.Load()
	if err != nil {
		return nil, err
	}
	certificates, err := p.folder.TLS()
	if err != nil {
		return nil, err
	}
	door, err := p.newDoor()
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return nil, err
	}
	client, err := members.Open(host, certificates)
	if err != nil {
		return nil, err
	}
	p.noteBoot()
	if host.Member {
		p.store = startStore(p.folder, p.daemon.log, flags...)
	}
	u := &upkeep{part: p, client: client, heard: make(map[string]sign), stopListening: func() {}}
	p.stop = append(p.stop, background(context.Background(), func(ctx context.Context) {
		u.listen(ctx, door, host.Address)
		u.run(ctx)
	}))
	p.know(host)
	p.door, p.certificates = door, certificates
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
		door.Tunnel, door.Enforced = p.tunnelAnswers, p.enforced
	}
	return door, err
}

// enforced returns an error unless all etcd members enforce roles.
func (p *part) enforced(ctx context.Context) error {
	host, certificates := p.credentials()
	if host == nil {
		return errOutside
	}
	// Learners serve no writes. The leader removes those of an older release once there is a worker.
	client, err := members.Open(host, certificates)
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
	return members.Enforced(ctx, voters, certificates)
}

// listen serves the door at an address, in place of what was served before. Without a door, the host only proves its identity
// there. While the host boots, the address may not exist yet.
func (u *upkeep) listen(ctx context.Context, door *membership.Door, address netip.Addr) {
	u.stopListening()
	at := netip.AddrPortFrom(address, membership.DoorPort).String()
	u.stopListening = background(ctx, func(ctx context.Context) {
		for logged := false; ; logged = true {
			listener, err := net.Listen("tcp", at)
			if err == nil && door != nil {
				err = door.Serve(ctx, listener)
			} else if err == nil {
				err = u.folder.ServeIdentity(ctx, listener, u.daemon.log)
			}
			if ctx.Err() == nil && door != nil {
				u.daemon.log.Error("no host can join the cluster here; it is tried again", "at", at, "error", err)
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

// credentials returns the host, nil outside a cluster, and how it connects to etcd.
func (p *part) credentials() (*membership.Host, *tls.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.host, p.certificates
}

// health returns the state of the store and of this host's identity; nil outside a cluster.
func (p *part) health(ctx context.Context) *membership.Health {
	host, certificates := p.credentials()
	if host == nil {
		return nil
	}
	out := new(membership.Health)
	if certificate, err := p.folder.Certificate(); err == nil {
		out.Expires = certificate.NotAfter
	}
	if why := p.held.Load(); why != nil {
		out.Held = *why
	} else {
		out.Members = members.Survey(ctx, host, certificates)
	}
	return out
}
