package fleet

import (
	"context"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// This file reaches the machines that compose.hosts does not list.

// AskUnlisted connects to some members of the cluster at once, and calls read for each. It returns the hosts for which both
// have succeeded.
func (f *Fleet) AskUnlisted(ctx context.Context, members []httpapi.Host, read func(context.Context, *Host) error) []*Host {
	var hosts []*Host
	for _, member := range members {
		h := f.newHost(member.Name)
		h.ID = member.ID
		h.Unlisted = true
		hosts = append(hosts, h)
	}

	errs := ForEachHost(hosts, func(_ int, h *Host) error {
		if err := f.Programs.Connect(ctx, h, project.Host{Name: h.Name}); err != nil {
			return err
		}

		return read(ctx, h)
	})

	return SelectSucceeded(hosts, errs)
}

// WithHost calls use with one host, for a command that does not know its project's hosts yet. daemon is this machine's.
func WithHost(ctx context.Context, programs Programs, daemon *client.Client, line project.Host, use func(*Host) error) error {
	local := agent.NewLocal()
	defer local.Close()

	config := Config{Programs: programs, Local: local, Daemon: daemon}
	one := &Fleet{Config: config, own: newOwnHost(config), withdrawer: &withdrawer{}}
	defer one.Close()

	h := one.newHost(line.Name)
	if err := programs.Connect(ctx, h, line); err != nil {
		return err
	}
	h.keepsLogin = true

	return use(h)
}
