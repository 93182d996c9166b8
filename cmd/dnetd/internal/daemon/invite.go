package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/authority"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// Invite implements httpserver.Membership.
func (p *part) Invite(ctx context.Context, life time.Duration, worker bool) (out httpapi.ClusterInvitation, err error) {
	const op = "invite hosts"
	if life == 0 {
		life = membership.DefaultLife
	}
	host, door, err := p.doorkeeper()
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	var token authority.Token
	if worker {
		out.Role = httpapi.RoleWorker
		token, out.Expires, err = door.InviteWorkers(ctx, life)
	} else {
		token, out.Expires, err = door.Invite(life)
	}
	if err != nil {
		return httpapi.ClusterInvitation{}, cnm.Wrap(op, err)
	}
	out.Host, out.Token = host.Door.String(), token.String()
	return out, nil
}

// doorkeeper refuses what only a host that lets others in can do.
func (p *part) doorkeeper() (*membership.Host, *membership.Door, error) {
	host, door := p.state()
	if host == nil {
		return nil, nil, errOutside
	}
	if p.held.Load() != nil {
		return nil, nil, p.whyHeld()
	}
	if door == nil {
		return nil, nil, cnm.E("", cnm.Forbidden, fmt.Errorf("only etcd members issue join tokens; run this command on %s", host.Stores[0].Addr()))
	}
	return host, door, nil
}

var errOutside = cnm.E("", cnm.NotFound, errors.New("this host is in no cluster; create one with: dnet cluster init"))

// Revoke implements httpserver.Membership.
func (p *part) Revoke() error {
	_, door, err := p.doorkeeper()
	if err == nil {
		err = door.Revoke()
	}
	return cnm.Wrap("revoke tokens", err)
}
