package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// treatAsRemote gives a host that is this machine an agent of its own, so that it gets copies like any other host.
func (f *fleet) treatAsRemote(h *host) {
	if !h.IsLocal {
		return
	}

	own := agent.NewLocal()
	h.onClose(own.Close)

	h.IsLocal = false
	h.link.agent = own
	if f.ownDaemon.Local() {
		h.link.daemon = f.ownDaemon
	}
}

// memberList is what a host's daemon says about the cluster.
type memberList struct {
	host    *host
	members []httpapi.Host
}

// find returns the list's entry for a host, or nil.
func (l memberList) find(h *host) *httpapi.Host {
	if i := slices.IndexFunc(l.members, func(m httpapi.Host) bool { return m.ID == h.ID }); i >= 0 {
		return &l.members[i]
	}

	return nil
}

func (l memberList) hasQuorum() bool {
	self := l.find(l.host)
	return self != nil && self.Status != httpapi.HostNoQuorum
}

// contradicts reports whether l denies that the host of claim is an administrator. A list without quorum may be too old
// to have a new host, and a host that claim does not name may be in another cluster.
func (l memberList) contradicts(claim memberList) bool {
	if entry := l.find(claim.host); entry != nil {
		return entry.Worker
	}

	return l.hasQuorum() && claim.find(l.host) != nil
}

// borrowDaemon makes the daemon of one of the hosts the fleet's. Unless isNeeded is set, the lack of a suitable host is
// no error, and each request to f.daemon fails instead.
func (f *fleet) borrowDaemon(ctx context.Context, isNeeded bool) error {
	if f.self.ControllerID != "" { // an earlier survey has chosen
		return nil
	}

	lender, err := f.chooseLender(f.readMemberLists(ctx))
	if err != nil {
		if isNeeded {
			return errors.Join(f.unreachableError(), err)
		}

		// This machine's own daemon may belong to another cluster.
		f.daemon, err = client.New("", client.WithTransport(func(http.RoundTripper) http.RoundTripper {
			return failingTransport{errors.New("no administrator host answers")}
		}))
		f.withdrawer.daemon = f.daemon

		return err
	}

	f.daemon = lender.link.daemon
	f.withdrawer.daemon = f.daemon
	f.self.ControllerID = lender.ID
	for _, line := range f.listed {
		if line.Name == lender.Name {
			f.daemonAddress = line.DaemonAddress()
		}
	}

	return nil
}

// readMemberLists asks the daemon of each host for the cluster's hosts. It leaves out the daemons that have no answer.
func (f *fleet) readMemberLists(ctx context.Context) []memberList {
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()

	lists := make([]memberList, len(f.hosts))
	forEachHost(f.hosts, func(i int, h *host) (err error) {
		lists[i].host = h
		if h.link.daemon != nil && h.ID != "" {
			lists[i].members, err = h.link.daemon.Hosts(ctx)
		}
		return err
	})

	return slices.DeleteFunc(lists, func(l memberList) bool { return l.find(l.host) == nil })
}

// chooseLender returns the first administrator host, preferably one with quorum. That host's daemon says which hosts
// are trusted, so a worker must not get the role by claiming it: no other host's list may contradict the claim.
func (f *fleet) chooseLender(lists []memberList) (*host, error) {
	var lender *host
	var disputes []error

	for _, claim := range lists {
		i := slices.IndexFunc(lists, func(other memberList) bool { return other.contradicts(claim) })

		switch {
		case claim.find(claim.host).Worker:
		case i >= 0:
			disputes = append(disputes, fmt.Errorf("%s says that it is an administrator of the cluster, but %s denies that; "+
				"compare the output of dnet cluster ls on both", claim.host.Name, lists[i].host.Name))
		case claim.hasQuorum():
			return claim.host, nil
		case lender == nil:
			lender = claim.host
		}
	}

	if lender != nil {
		return lender, nil
	}
	if len(disputes) > 0 {
		return nil, cnm.E("", cnm.Forbidden, errors.Join(disputes...))
	}

	return nil, f.explainNoLender(len(lists) > 0)
}

// explainNoLender returns the error for a fleet without an administrator host. hasWorkers is true if some host is in a
// cluster.
func (f *fleet) explainNoLender(hasWorkers bool) error {
	if hasWorkers || len(f.hosts) == 0 {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("no administrator host of the cluster answers; "+
			"%s must list one that is reached over SSH, even if it has no services", placement.FileName))
	}

	var others []string
	for _, line := range f.listed[1:] {
		others = append(others, line.SSHDestination())
	}
	add := placement.Cluster{Address: f.listed[0].DaemonAddress()}.Command("cluster add", others...)

	return cnm.E("", cnm.Forbidden, fmt.Errorf("no host in %s is in a cluster; to create one, run: %s", placement.FileName, add))
}

// dnetCommand returns a command line of dnet, such as "cluster ls", for the fleet's daemon.
func (f *fleet) dnetCommand(command string, operands ...string) string {
	return placement.Cluster{Address: f.daemonAddress}.Command(command, operands...)
}

// failingTransport fails each request with its error.
type failingTransport struct{ err error }

// RoundTrip implements http.RoundTripper.
func (t failingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, t.err }
