package fleet

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file decides which part the machine of the command plays. Usually it only reads the checkout, and is a host like any
// other if compose.hosts lists it. If it deploys in place, it takes part in every command even without a line: its daemon answers
// for the cluster, and it holds the project's lock and a part of the record.

// EnvCheckout names the variable that makes several machines count as one checkout, as the fresh runners of a CI job.
const EnvCheckout = "DNET_CHECKOUT"

// newOwnHost returns this machine as a host without Docker.
func newOwnHost(config Config) Host {
	daemon := config.Daemon
	if daemon != nil && !daemon.Local() { // --host or DNET_HOST names another machine's
		daemon, _ = client.New("") // the default address is valid
	}

	return Host{Facts: survey.Facts{Name: "this host", Unlisted: true}, Link: link{Agent: config.Local, Daemon: daemon}}
}

// joinOwnHost makes this machine take part in the command. If its daemon is down, that is an error only with needsDaemon.
func (f *Fleet) joinOwnHost(ctx context.Context, needsDaemon bool) error {
	if f.own.ID != "" { // an earlier survey has done that
		return nil
	}
	if needsDaemon && !f.Daemon.Local() {
		return project.Invalidf("this command needs the daemon of this machine; run the command on a host of the cluster, without --host and DNET_HOST")
	}

	info, err := f.describeDaemon(ctx, f.own.Link.Daemon, needsDaemon)
	if err != nil {
		return fmt.Errorf("%w\nto deploy from a machine outside the cluster, add a line such as this to %s:\n%s",
			err, f.hostsFile, project.DirectoryLine("NAME"))
	}
	f.own.setInfo(info)

	f.standing = []*Host{&f.own}
	f.Daemon, f.DaemonID, f.DaemonAddress = f.own.Link.Daemon, f.own.ID, ""
	f.MachineID = func() string { return f.own.ID }

	return checkRelease(f.own.Name, info.Version)
}

// recognizeCheckout finds out whether the checkout is the project's directory on a connected host.
func (f *Fleet) recognizeCheckout(ctx context.Context, h *Host) {
	h.HasCheckout = f.IsInDirectory && f.isThisMachine(ctx, h)

	for _, own := range f.standing {
		if h.ID != "" && h.ID == own.ID { // the state of this host is that of the user, and not of a login that leads back here
			h.SSH = nil
			h.Link.Agent = own.Link.Agent
			h.Link.Daemon = own.Link.Daemon
		}
	}
}

// isThisMachine goes by the daemon's ID too, because a line may reach this machine over SSH.
func (f *Fleet) isThisMachine(ctx context.Context, h *Host) bool {
	const isRequired = false
	own, _ := f.describeDaemon(ctx, f.own.Link.Daemon, isRequired) // only a required daemon causes an error

	return h.SSH == nil || (h.ID != "" && h.ID == own.ControllerID)
}

// describeDaemon is readDaemonInfo, but waits only once for this machine's daemon if that is not required.
func (f *Fleet) describeDaemon(ctx context.Context, daemon *client.Client, isRequired bool) (httpapi.Info, error) {
	if daemon != f.own.Link.Daemon {
		return readDaemonInfo(ctx, daemon, isRequired)
	}

	f.ownInfoMu.Lock()
	defer f.ownInfoMu.Unlock()

	if f.ownInfo == nil || (isRequired && f.ownInfo.ControllerID == "") {
		info, err := readDaemonInfo(ctx, daemon, isRequired)
		if err != nil {
			return info, err
		}
		f.ownInfo = &info
	}

	return *f.ownInfo, nil
}

// ListAgents returns one host for each machine that takes part in the command. It may lack Docker.
func (f *Fleet) ListAgents() []*Host {
	var hosts []*Host
	for _, h := range slices.Concat(f.Hosts, f.standing) {
		isSameMachine := func(other *Host) bool { return other.Link.Agent == h.Link.Agent || (h.ID != "" && other.ID == h.ID) }
		if !slices.ContainsFunc(hosts, isSameMachine) {
			hosts = append(hosts, h)
		}
	}

	return hosts
}

// CheckoutID identifies where the command's files come from. It is empty on a host whose daemon does not answer.
func (f *Fleet) CheckoutID() string {
	if name := os.Getenv(EnvCheckout); name != "" {
		return "name " + name
	}

	return f.MachineID()
}

// ReadCheckoutPaths returns what the checkout has at some paths of the hosts.
func (f *Fleet) ReadCheckoutPaths(ctx context.Context, paths []string) (map[string]survey.PathKind, error) {
	facts, err := f.Files.Survey(ctx, paths)

	return listPathKinds(facts), err
}

// ListReceivers returns the listed hosts that get copies of the checkout's files.
func (f *Fleet) ListReceivers() []*Host {
	return lists.Filter(f.Hosts, func(h *Host) bool { return !h.HasCheckout })
}

// AddUnlistedCheckoutHost adds this machine to the fleet if it deploys in place without a line, because it may still have the
// project's containers or images. It need not have Docker, so it is left out if read fails.
func (f *Fleet) AddUnlistedCheckoutHost(ctx context.Context, read func(context.Context, *Host) error) {
	if !slices.Contains(f.ListAgents(), &f.own) {
		return
	}

	name, _ := os.Hostname()     // any unique name will do
	if f.FindHost(name) != nil { // another machine is listed under this name, and plans find hosts by name
		name = f.own.Name
	}

	h := f.newHost(name)
	h.Facts = survey.Facts{Name: name, Unlisted: true, HasCheckout: true, ID: f.own.ID, Version: f.own.Version, DockerAPI: f.own.DockerAPI}

	line := project.Host{Name: "localhost", Address: "unix://" + agent.DockerSocket()}
	if f.Programs.Connect(ctx, h, line) == nil && read(ctx, h) == nil {
		f.checkoutHosts = []*Host{h}
	}
}

// AddOwnEngine connects to the Docker that the user's current context selects. It only supplies images, and is no host of the
// project, so nothing is stored for it.
func (f *Fleet) AddOwnEngine(ctx context.Context) (*Host, error) {
	h := f.newHost("this machine")
	h.Unlisted = true
	h.Link.Agent = f.Files
	f.engines = []*Host{h}

	var name strings.Builder
	if err := f.Programs.Docker(ctx, nil, DockerCall{Args: []string{"context", "show"}, Stdout: &name}); err != nil {
		return nil, err
	}

	return h, f.Programs.Connect(ctx, h, project.Host{Name: "localhost", Context: strings.TrimSpace(name.String())})
}
