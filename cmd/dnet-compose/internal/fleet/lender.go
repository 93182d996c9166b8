package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// memberList is what a host's daemon says about the cluster.
type memberList struct {
	host    *Host
	members []httpapi.Host
}

// find returns the list's entry for a host, or nil.
func (l memberList) find(h *Host) *httpapi.Host {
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

// borrowDaemon makes the daemon of an administrator host the fleet's. Unless isNeeded is set, the lack of a suitable host is no
// error, and each request to f.Daemon fails instead.
func (f *Fleet) borrowDaemon(ctx context.Context, isNeeded bool) error {
	if f.DaemonID != "" { // this host deploys in place, or an earlier survey has chosen
		return nil
	}

	lists, err := f.readMemberLists(ctx, OptionalTimeout)
	if len(lists) == 0 && err != nil && isNeeded { // a daemon that is just losing quorum takes longer
		lists, err = f.readMemberLists(ctx, lostQuorumTime)
	}

	var lender *Host
	if len(lists) > 0 || err == nil {
		lender, err = f.chooseLender(lists)
	}
	if err != nil {
		if isNeeded {
			return errors.Join(f.UnreachableError(), err)
		}

		// This machine's own daemon may belong to another cluster.
		f.Daemon, err = client.New("", client.WithTransport(func(http.RoundTripper) http.RoundTripper {
			return failingTransport{errors.New("no administrator host answers")}
		}))

		return err
	}

	f.Daemon = lender.Link.Daemon
	f.DaemonID = lender.ID
	for _, line := range f.Listed {
		if line.Name == lender.Name {
			f.DaemonAddress = line.DaemonAddress()
		}
	}

	return nil
}

// lostQuorumTime bounds the wait for a daemon that does not know yet that its etcd members are gone.
const lostQuorumTime = 30 * time.Second

// readMemberLists asks the daemon of each host for the cluster's hosts. It leaves out the daemons that are in no cluster, and
// those that have no answer, whose errors it returns.
func (f *Fleet) readMemberLists(ctx context.Context, timeout time.Duration) ([]memberList, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	lists := make([]memberList, len(f.Hosts))
	errs := ForEachHost(f.Hosts, func(i int, h *Host) (err error) {
		lists[i].host = h
		if h.ID != "" {
			lists[i].members, err = h.Link.Daemon.Hosts(ctx)
		}
		if errors.Is(err, cnm.Unsupported) { // it has no cluster store
			return nil
		}
		return cnm.Wrap(h.Name+": list the cluster's hosts", err)
	})

	return slices.DeleteFunc(lists, func(l memberList) bool { return l.find(l.host) == nil }), errors.Join(errs...)
}

// chooseLender returns the first administrator host, preferably one with quorum. That host's daemon says which hosts
// are trusted, so a worker must not get the role by claiming it: no other host's list may contradict the claim.
func (f *Fleet) chooseLender(lists []memberList) (*Host, error) {
	var lender *Host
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

// NoClusterError says that no host that answers is an administrator of a cluster.
type NoClusterError struct{ error }

// explainNoLender returns the error for a fleet without an administrator host. hasWorkers is true if some host is in a
// cluster.
func (f *Fleet) explainNoLender(hasWorkers bool) error {
	// A host that does not answer may be in a cluster, so there is none to create.
	if hasWorkers || len(f.Hosts) < len(f.Listed) {
		return cnm.E("", cnm.Unavailable, NoClusterError{fmt.Errorf("no administrator host of the cluster answers; "+
			"%s must list one, even if it has no services", f.hostsFile)})
	}

	others := lists.Map(f.Listed[1:], project.Host.SSHDestination)
	add := survey.Cluster{Address: f.Listed[0].DaemonAddress()}.Command("cluster add", others...)

	return cnm.E("", cnm.Forbidden, NoClusterError{fmt.Errorf("no host in %s is in a cluster; to create one, run: %s", f.hostsFile, add)})
}

// DnetCommand returns a command line of dnet, such as "cluster ls", for the fleet's daemon.
func (f *Fleet) DnetCommand(command string, operands ...string) string {
	return survey.Cluster{Address: f.DaemonAddress}.Command(command, operands...)
}

// failingTransport fails each request with its error.
type failingTransport struct{ err error }

// RoundTrip implements http.RoundTripper.
func (t failingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, t.err }
