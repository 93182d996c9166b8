package deploy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// optionalTimeout is the timeout for requests that are allowed to fail: requests to hosts that are not listed in
	// compose.hosts, and to dnet daemons that the command does not need.
	optionalTimeout = 10 * time.Second
	// clusterWaitTime bounds the wait for the other hosts to learn of a change.
	clusterWaitTime = 10 * time.Second
)

// allNetworks, in the place of a network, makes the daemon list the objects of every network.
const allNetworks = ""

// fleet holds the command's connections to the hosts.
type fleet struct {
	*console
	programs programs
	// local and ownDaemon are the agent and the dnet daemon of this machine.
	local     agent.Host
	ownDaemon *client.Client
	// daemon gets the requests about the cluster. It is ownDaemon unless isOutside is set.
	daemon *client.Client
	// listed are the hosts in compose.hosts.
	listed     []placement.Host
	withdrawer *withdrawer
	// runsUsersExecs is true if the command runs the user's programs in containers, and not only Compose's hooks.
	runsUsersExecs bool

	// isOutside is true if no host counts as the local one. daemon is then that of the host at daemonAddress.
	isOutside     bool
	daemonAddress string
	machineID     func() string
	// relabeler lacks its transport, which differs for each host.
	relabeler relabeler

	// self describes daemon, if that answers.
	self httpapi.Info
	// hosts are the hosts in compose.hosts that have answered. unreachable has the errors of the others, by name.
	hosts       []*host
	unreachable map[string]error
	// unlistedLocal is the local host, if it has Docker but is not listed.
	unlistedLocal *host
	// opened has all hosts that are to be closed.
	opened []*host

	// waitsForLock makes lockProject wait for another command. locked has the hosts whose lock it has taken.
	waitsForLock bool
	locked       []*host
}

func (f *fleet) newHost(name string) *host {
	h := &host{Facts: placement.Facts{Name: name}, index: len(f.opened), dnetCommand: f.dnetCommand}
	h.gate = &gate{host: h, withdraw: f.withdrawer.withdraw}
	h.gate.hooks.enabled = !f.runsUsersExecs
	f.opened = append(f.opened, h)

	return h
}

// connect logs in to the hosts in compose.hosts that it has not tried yet, and adds each to f.hosts or to
// f.unreachable. It skips the hosts of --without and, if onlyHost is not empty, all hosts but that one. Unless
// needsDaemons is set, a host's dnet daemon may be down. Only a problem with f.daemon is returned as an error.
func (f *fleet) connect(ctx context.Context, onlyHost string, without []string, needsDaemons bool) error {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	if err := f.identifySelf(ctx, needsDaemons); err != nil {
		return err
	}

	newHosts := map[*host]placement.Host{}
	for _, line := range f.listed {
		isNew := f.findHost(line.Name) == nil && f.unreachable[line.Name] == nil
		isWanted := onlyHost == "" || onlyHost == line.Name
		if isNew && isWanted && !line.IsExcused(without) {
			h := f.newHost(line.Name)
			newHosts[h] = line
			f.hosts = append(f.hosts, h)
		}
	}

	restoreTerminal := f.saveTerminal()
	errs := forEachHost(f.hosts, func(_ int, h *host) error {
		if line, isNew := newHosts[h]; isNew {
			return f.connectHost(ctx, h, line, needsDaemons)
		}
		return nil
	})
	f.dropUnreachable(errs)
	if ctx.Err() != nil { // ssh may have been killed at a prompt, with the echo off
		restoreTerminal()
	}
	if f.isOutside {
		return f.borrowDaemon(ctx, needsDaemons)
	}

	return nil
}

// identifySelf sets f.self from the local dnet daemon. If the daemon is down, or the user has selected a remote one,
// that is an error with needsDaemon, and otherwise leaves f.self empty.
func (f *fleet) identifySelf(ctx context.Context, needsDaemon bool) (err error) {
	if f.isOutside { // see borrowDaemon
		return nil
	}
	if !f.daemon.Local() {
		if needsDaemon {
			return invalidf("the daemon must be this host's; run the command on a host of the cluster, without --host and DNET_HOST")
		}
		return nil
	}

	f.self, err = readDaemonInfo(ctx, f.daemon, needsDaemon)
	if err != nil {
		return fmt.Errorf("%w\nto deploy from a machine outside the cluster, add a line such as this to %s:\n%s",
			err, placement.FileName, placement.DirectoryLine("NAME"))
	}

	return nil
}

// connectHost connects to one host, and reads the identity of its dnet daemon, which may be down unless needsDaemon is
// set.
func (f *fleet) connectHost(ctx context.Context, h *host, line placement.Host, needsDaemon bool) error {
	if err := f.programs.connect(ctx, h, line); err != nil {
		return err
	}

	if f.isOutside {
		f.treatAsRemote(h)

		relabeler := f.relabeler
		relabeler.docker = h.link.docker
		h.link.docker = relabeler
	}

	if h.link.daemon != nil {
		info, err := readDaemonInfo(ctx, h.link.daemon, needsDaemon)
		if err != nil {
			return fmt.Errorf("%w; check that dnet runs there, "+
				"and that a login other than root is in the group of its setting socketgroup", err)
		}
		h.setInfo(info)
	}
	f.useLocalClientsIfLocal(h)

	return nil
}

// readDaemonInfo describes a daemon. If the daemon is not required and does not answer soon, the result is empty.
func readDaemonInfo(ctx context.Context, daemon *client.Client, required bool) (httpapi.Info, error) {
	if required {
		return daemon.Info(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	info, _ := daemon.Info(ctx)

	return info, nil
}

// useLocalClientsIfLocal checks whether h is the local host. If so, it sets h.IsLocal, and makes h use the in-process
// agent and the local daemon, however its Docker is reached.
func (f *fleet) useLocalClientsIfLocal(h *host) {
	hasLocalDaemonID := h.ID != "" && h.ID == f.self.ControllerID
	if f.isOutside || (!h.IsLocal && !hasLocalDaemonID) {
		return
	}

	h.IsLocal = true
	h.link.agent = f.local
	h.link.daemon = f.daemon
	h.link.surveyWithoutAgent = nil
	h.setInfo(f.self)
}

// dropUnreachable removes the hosts that have an error. errs is in the order of f.hosts.
func (f *fleet) dropUnreachable(errs []error) {
	var answered []*host
	for i, h := range f.hosts {
		if errs[i] != nil {
			f.unreachable[h.Name] = placement.UnreachableError(h.Name, errs[i])
			continue
		}
		answered = append(answered, h)
	}

	f.hosts = answered
}

// unreachableError returns the errors of the hosts that do not answer, or nil.
func (f *fleet) unreachableError() error {
	var err error
	for _, line := range f.listed {
		err = errors.Join(err, f.unreachable[line.Name])
	}
	if err == nil {
		return nil
	}

	return cnm.E("", cnm.Unavailable, err)
}

// findHost returns a host by its name in a plan, or nil if it has not answered.
func (f *fleet) findHost(name string) *host {
	for _, h := range f.hosts {
		if h.Name == name {
			return h
		}
	}
	if f.unlistedLocal != nil && f.unlistedLocal.Name == name {
		return f.unlistedLocal
	}

	return nil
}

// findListedLocalHost returns the local host, or nil if compose.hosts does not list it.
func (f *fleet) findListedLocalHost() *host {
	for _, h := range f.hosts {
		if h.IsLocal {
			return h
		}
	}

	return nil
}

// forgetFacts clears the facts that depend on the selected services. A second survey, for other services, might not
// overwrite them.
func (f *fleet) forgetFacts() {
	f.unlistedLocal = nil

	for _, h := range f.hosts {
		h.Files = nil
		h.Hashes = nil
		h.Images = placement.ImageFacts{}
		h.Mounts = placement.MountFacts{}
	}
}

// waitForCluster waits until all hosts have learned of the latest changes. Otherwise a host might know only the
// backend that is stopped next.
func (f *fleet) waitForCluster(ctx context.Context) {
	if _, err := f.daemon.WaitCluster(ctx, clusterWaitTime); err != nil && ctx.Err() == nil {
		f.warnOnce("%v", err)
	}
}

func (f *fleet) close() {
	forEachHost(f.opened, func(_ int, h *host) error {
		h.close()
		return nil
	})
}
