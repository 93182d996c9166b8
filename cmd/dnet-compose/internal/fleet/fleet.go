// Package fleet holds a command's connections to the hosts: to each host's Docker, agent and dnet daemon. It takes the project's
// lock. All requests to Docker pass a Gate, which withdraws a backend and drains its connections before Docker stops it.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// AllNetworks makes the daemon list the objects of every network, if it is given in the place of one.
const AllNetworks = ""

// Fleet holds the command's connections to the hosts.
type Fleet struct {
	Config
	// Listed are the hosts in compose.hosts, and hostsFile is the actual name of that file.
	Listed      []project.Host
	hostsFile   string
	projectName string
	withdrawer  *withdrawer
	// relabeler is a template without a transport, which differs for each host.
	relabeler relabeler

	checkout project.Checkout
	// own is this machine, with only its agent and its daemon. standing contains that host once it has begun to deploy in place.
	own      Host
	standing []*Host
	// ownInfo is nil until the daemon of own has been asked.
	ownInfo   *httpapi.Info
	ownInfoMu sync.Mutex

	// DaemonID is the ID of the host of Daemon, if that answers. DaemonAddress is the value of --host for that daemon, or empty
	// for this machine's.
	DaemonID, DaemonAddress string

	// Hosts are the hosts in compose.hosts that have answered. Unreachable holds the errors of the others, by name.
	Hosts       []*Host
	Unreachable map[string]error
	// checkoutHosts holds the host with the checkout, if that runs Docker but is not listed. engines holds the user's own Docker. Each
	// contains at most one element.
	checkoutHosts, engines []*Host
	// opened lists all hosts that are to be closed.
	opened []*Host

	// locked lists the hosts whose lock LockProject has taken.
	locked []*Host
}

// Config says how a command reaches the hosts and the project's files.
type Config struct {
	*console.Console
	Programs Programs
	// Local is the agent of this machine, which runs in this process. Files reads the checkout, by the paths of the hosts.
	Local, Files agent.Host
	// Daemon gets the requests about the cluster. It is this machine's, until the fleet has borrowed that of a host.
	Daemon *client.Client
	// RunsUsersExecs is true if the command runs the user's programs in containers, and not only Compose's hooks.
	RunsUsersExecs bool

	// ReadListings is mounted.ReadListings on this machine.
	ReadListings func(context.Context, mounted.ListingQuery) map[string]mounted.Listing
	// ListOtherTargetsFiles returns the paths in the checkout of the env files and secrets that only other environments use.
	ListOtherTargetsFiles func(context.Context) []string
	// MachineID identifies this machine. If that deploys in place, the fleet replaces it with the daemon's ID.
	MachineID func() string
	// Memory is where this machine remembers the data of the projects that it has deployed.
	Memory *mounted.Store
	// WorkingDir is the project's directory as Compose sees it here. IsInDirectory is true if the project's path on the hosts resolves
	// to that same directory on this machine.
	WorkingDir    string
	IsInDirectory bool
}

// New returns a fleet for the hosts of a project. It has no connections yet.
func New(p *project.Project, config Config) *Fleet {
	return &Fleet{
		Config:      config,
		Listed:      p.Hosts,
		hostsFile:   p.FileName(),
		projectName: p.Name,
		withdrawer:  &withdrawer{Console: config.Console},
		relabeler:   relabeler{checkout: config.WorkingDir, onHosts: p.Directory()},
		own:         newOwnHost(config),
		checkout:    p.Checkout,
		Unreachable: map[string]error{},
	}
}

// newHost returns a host that uses the agent and the daemon of this machine, and no Docker yet.
func (f *Fleet) newHost(name string) *Host {
	h := &Host{Facts: survey.Facts{Name: name}, Index: len(f.opened), Link: f.own.Link, projectName: f.projectName, dnetCommand: f.DnetCommand}
	h.Gate = &gate{host: h, withdraw: f.withdrawer.withdraw}
	h.Gate.hooks.enabled = !f.RunsUsersExecs
	f.opened = append(f.opened, h)

	return h
}

// Connect logs in to the hosts in compose.hosts that it has not tried yet, and adds each to f.Hosts or to f.Unreachable. It
// skips the hosts of --without and, if onlyHost is not empty, all hosts but that one. Unless needsDaemons is set, a host's dnet
// daemon may be down. It fails only for a problem with f.Daemon, a line without a login, or a host that is too old.
func (f *Fleet) Connect(ctx context.Context, onlyHost string, without []string, needsDaemons bool) error {
	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	if f.checkout.IsInPlace {
		if err := f.joinOwnHost(ctx, needsDaemons); err != nil {
			return err
		}
	}

	newHosts := map[*Host]project.Host{}
	for _, line := range f.Listed {
		isNew := f.FindHost(line.Name) == nil && f.Unreachable[line.Name] == nil
		isWanted := onlyHost == "" || onlyHost == line.Name
		if isNew && isWanted && !line.IsExcused(without) {
			h := f.newHost(line.Name)
			h.hasSiblings = onlyHost == "" && len(f.Listed) > 1
			newHosts[h] = line
			f.Hosts = append(f.Hosts, h)
		}
	}

	restoreTerminal := f.SaveTerminal()
	errs := ForEachHost(f.Hosts, func(_ int, h *Host) error {
		if line, isNew := newHosts[h]; isNew {
			return f.connectHost(ctx, h, line, needsDaemons)
		}
		return nil
	})
	f.DropUnreachable(errs)
	if ctx.Err() != nil { // ssh may have been killed at a prompt, with the echo off
		restoreTerminal()
	}

	// Many commands go on without a host that is down, but none with these errors.
	refusals := lists.Filter(errs, func(err error) bool { return errors.Is(err, errTooOld) || errors.Is(err, errNoLogin) })
	if len(refusals) > 0 {
		return errors.Join(refusals...)
	}

	return f.borrowDaemon(ctx, needsDaemons)
}

// connectHost connects to one host, and reads the identity of its dnet daemon, which may be down unless needsDaemon is
// set.
func (f *Fleet) connectHost(ctx context.Context, h *Host, line project.Host, needsDaemon bool) error {
	if err := f.Programs.Connect(ctx, h, line); err != nil {
		return err
	}
	h.Link.Docker = f.relabeler.wrap(h.Link.Docker)

	info, err := f.describeDaemon(ctx, h.Link.Daemon, needsDaemon)
	if err != nil {
		return fmt.Errorf("%w; check that dnet runs there, "+
			"and that the login is root, or is in the group that dnet's setting socketgroup names", err)
	}
	h.setInfo(info)
	f.recognizeCheckout(ctx, h)

	if err := checkIdentity(ctx, h, line); err != nil {
		return err
	}

	return checkRelease(h.Name, h.Version)
}

// checkIdentity refuses a host that is not the one for which a line was recorded. A name, an address or a Docker context may lead
// elsewhere on this machine than on the one that has deployed.
func checkIdentity(ctx context.Context, h *Host, line project.Host) error {
	if len(line.Members) == 0 {
		return nil
	}

	isMeant := func(member versions.Member) bool { return member.ID == h.ID }
	if h.ID == "" { // its dnet is down, or not installed
		info, err := Get[struct{ Name string }](ctx, h, "/info")
		if err != nil {
			return err
		}
		isMeant = func(member versions.Member) bool { return member.Name == info.Name }
	}

	if !slices.ContainsFunc(line.Members, isMeant) {
		return errors.New("from this machine, that name does not lead to the project's host, but to another machine; " +
			"correct your SSH or Docker configuration, or run the command in the project's directory")
	}

	return nil
}

// readDaemonInfo describes a daemon. If the daemon is not required and does not answer soon, the result is empty.
func readDaemonInfo(ctx context.Context, daemon *client.Client, required bool) (httpapi.Info, error) {
	if required {
		return daemon.Info(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, OptionalTimeout)
	defer cancel()
	info, _ := daemon.Info(ctx)

	return info, nil
}

// DropUnreachable removes the hosts that have an error. errs is in the order of f.Hosts.
func (f *Fleet) DropUnreachable(errs []error) {
	for i, h := range f.Hosts {
		if errs[i] != nil {
			f.Unreachable[h.Name] = survey.UnreachableError(h.Name, errs[i])
		}
	}

	f.Hosts = SelectSucceeded(f.Hosts, errs)
}

// UnreachableError returns the errors of the hosts that do not answer, or nil.
func (f *Fleet) UnreachableError() error {
	var err error
	for _, line := range f.Listed {
		err = errors.Join(err, f.Unreachable[line.Name])
	}
	if err == nil {
		return nil
	}

	return cnm.E("", cnm.Unavailable, err)
}

// FindHost returns a host by its name in a plan, or nil if it has not answered.
func (f *Fleet) FindHost(name string) *Host {
	return lists.Find(slices.Concat(f.ListAll(), f.engines), func(h *Host) bool { return h.Name == name })
}

// ListAll returns the listed hosts that have answered, and the host with the checkout even if it is not listed.
func (f *Fleet) ListAll() []*Host { return slices.Concat(f.Hosts, f.checkoutHosts) }

// DisableWithdrawal lets containers stop without being withdrawn from load balancing first.
func (f *Fleet) DisableWithdrawal() { f.withdrawer.disabled = true }

// ForgetFacts clears the facts that depend on the selected services. A second survey, for other services, might not
// overwrite them.
func (f *Fleet) ForgetFacts() {
	f.checkoutHosts, f.engines = nil, nil

	for _, h := range f.Hosts {
		h.Files, h.Comparisons = nil, nil
		h.Hashes = nil
		h.Images = survey.ImageFacts{}
		h.Mounts = survey.MountFacts{}
	}
}

// WaitForCluster waits until all hosts have learned of the latest changes. Otherwise a host might know only the
// backend that is stopped next.
func (f *Fleet) WaitForCluster(ctx context.Context) {
	if _, err := f.Daemon.WaitCluster(ctx, clusterWaitTime); err != nil && ctx.Err() == nil {
		f.WarnOnce("%v", err)
	}
}

// KeepLogins makes Close leave the SSH logins open, with their locks, for a command that starts again with another fleet.
func (f *Fleet) KeepLogins() {
	for _, h := range f.Hosts {
		h.keepsLogin = true
	}
}

// Close ends all connections, and so releases the project's locks.
func (f *Fleet) Close() {
	f.EndHolds()
	ForEachHost(f.opened, func(_ int, h *Host) error {
		h.close()
		return nil
	})
}

// OptionalTimeout is the timeout for requests that are allowed to fail: requests to hosts that are not listed in
// compose.hosts, and to dnet daemons that the command does not need.
const OptionalTimeout = 10 * time.Second

// clusterWaitTime bounds the wait for the other hosts to learn of a change.
const clusterWaitTime = 10 * time.Second

// IsTrusted reports whether h is a member of the cluster that does not have the restricted role of a worker.
func (f *Fleet) IsTrusted(ctx context.Context, h *Host) bool {
	ctx, cancel := context.WithTimeout(ctx, OptionalTimeout)
	defer cancel()
	members, _ := f.Daemon.Hosts(ctx) // without them, no host is trusted

	return slices.ContainsFunc(members, func(member httpapi.Host) bool { return member.ID == h.ID && !member.Worker })
}

// FindHosts returns the hosts with the given names. All of them must have answered.
func (f *Fleet) FindHosts(names []string) []*Host { return lists.Map(names, f.FindHost) }

// ListFacts returns the current facts of the listed hosts that have answered.
func (f *Fleet) ListFacts() []*survey.Facts {
	return lists.Map(f.Hosts, func(h *Host) *survey.Facts { return &h.Facts })
}

// Observe returns a survey like an earlier one, with a copy of what the fleet knows of its hosts by now.
func (f *Fleet) Observe(earlier survey.Survey) survey.Survey {
	now := earlier
	now.Unreachable = maps.Clone(f.Unreachable)
	now.Hosts = slices.Clone(earlier.Hosts)

	for _, h := range f.ListAll() {
		isSame := func(other *survey.Facts) bool {
			return other.Name == h.Name && other.ID == h.ID && other.Unlisted == h.Unlisted
		}
		if i := slices.IndexFunc(now.Hosts, isSame); i >= 0 {
			now.Hosts[i] = h.Clone()
		}
	}
	for _, engine := range f.engines {
		now.OwnEngine = engine.Clone()
	}

	return now
}

// ForEachHost calls a function for all hosts at once, and returns its results in their order.
func ForEachHost(hosts []*Host, do func(int, *Host) error) []error {
	return fanout.Each(hosts, len(hosts), do)
}

// SelectSucceeded returns the hosts that have no error. errs is a result of ForEachHost.
func SelectSucceeded(hosts []*Host, errs []error) []*Host {
	return lists.Filter(hosts, func(h *Host) bool { return errs[slices.Index(hosts, h)] == nil })
}
