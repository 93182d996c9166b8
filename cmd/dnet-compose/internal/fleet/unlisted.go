package fleet

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file reaches the machines that compose.hosts does not list.

// NewAgentOnlyHost returns this machine as a host that has only an agent, whether or not compose.hosts lists it.
func (f *Fleet) NewAgentOnlyHost() *Host {
	return &Host{Facts: survey.Facts{Name: "this host", ID: f.Self.ControllerID, Unlisted: true}, Link: link{Agent: f.Local}}
}

// ConnectUnlistedLocal connects to the Docker of the local host, which compose.hosts must not list.
func (f *Fleet) ConnectUnlistedLocal(ctx context.Context) (*Host, error) {
	name, _ := os.Hostname()     // any unique name will do
	if f.FindHost(name) != nil { // another machine is listed under this name, and plans find hosts by name
		name = "this host"
	}

	h := f.newHost(name)
	h.Unlisted = true
	h.IsLocal = true
	f.UseLocalClientsIfLocal(h)

	return h, f.Programs.Connect(ctx, h, project.Host{Name: "localhost"})
}

// ConnectOwnEngine connects to the Docker that the user's current context selects on a machine outside the cluster.
func (f *Fleet) ConnectOwnEngine(ctx context.Context) (*Host, error) {
	h := f.newHost("this machine")
	h.Unlisted = true
	h.IsLocal = true
	h.Link.Agent = f.Local

	var name strings.Builder
	if err := f.Programs.Docker(ctx, nil, DockerCall{Args: []string{"context", "show"}, Stdout: &name}); err != nil {
		return nil, err
	}

	return h, f.Programs.Connect(ctx, h, project.Host{Name: h.Name, Context: strings.TrimSpace(name.String())})
}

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

// WithHost calls use with one host that has an agent, for a command that does not know its project's hosts yet. daemon is this
// machine's.
func WithHost(ctx context.Context, programs Programs, daemon *client.Client, line project.Host, use func(*Host) error) error {
	one := &Fleet{Config: Config{Programs: programs}, ownDaemon: daemon, withdrawer: &withdrawer{}}
	defer one.Close()

	h := one.newHost(line.Name)
	if err := programs.Connect(ctx, h, line); err != nil {
		return err
	}

	one.treatAsRemote(h)
	if h.Link.Agent == nil {
		return errors.New("dnet is not installed there")
	}

	h.keepsLogin = true

	return use(h)
}
