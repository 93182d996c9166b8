package addhosts

import (
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/httpapi"
)

// step is one change to one host. It can be repeated.
type step struct {
	host *host
	// text tells the user what the step does, and needsConsent is true if the user must agree to it.
	text         string
	needsConsent bool
	// script runs as root.
	script string
	// quiet is true if the script's warnings are not shown.
	quiet bool
	// upload is the package on the script's standard input, if any. The script then has its $checksum.
	upload string
	// joins is true if the script joins the cluster, and so needs the variables $server and $token.
	joins bool
	// asWorker is true if that token must be a worker's.
	asWorker bool
}

// plan lists the steps that set up the hosts. If there is a refusal, no step may run.
type plan struct {
	steps    []step
	refusals []error
	notes    []string
	// addresses are those of the hosts in the cluster. A host behind NAT has none.
	addresses map[*host]netip.Addr
	// peers are the addresses that each host's firewall must admit.
	peers map[*host][]netip.Addr
	// inviter is the host whose cluster the others join.
	inviter *host
	// added are the hosts whose paths to all others are opened and tested: the named ones, and this one if it joins.
	added []*host
}

func (p plan) stepsOn(h *host) []step {
	var steps []step
	for _, s := range p.steps {
		if s.host == h {
			steps = append(steps, s)
		}
	}
	return steps
}

// request holds the options that a plan depends on.
type request struct {
	// version is that of this program.
	version string
	// packages are the files in packagePath, the value of --package.
	packages    []packageFile
	packagePath string
	// dockerAPI turns on that setting on all hosts.
	dockerAPI bool
}

type planner struct {
	plan
	fleet
	request
	// oldEntries has the entry that each reinstalled host still has in the cluster.
	oldEntries map[*host]httpapi.Host
}

// makePlan returns the steps that the surveyed hosts still need, or the reasons to refuse. It changes no host. After an
// interrupted run, the plan therefore has exactly the remaining steps.
func makePlan(f *fleet, r request) plan {
	p := &planner{fleet: *f, request: r}
	p.addresses = make(map[*host]netip.Addr)
	p.peers = make(map[*host][]netip.Addr)
	p.inviter = f.chooseInviter()
	p.added = f.named
	if p.inviter != f.local { // the local host was reinstalled, and joins too
		p.added = f.hostsToSetUp()
	}
	p.findReinstalledHosts()

	for _, h := range p.hostsToSetUp() {
		if h.err != nil {
			p.refuseOnError(h, h.err)
			continue
		}
		p.refuseOnError(h, p.checkMembership(h))
		p.refuseOnError(h, p.planInstall(h))
		p.refuseOnError(h, p.planSetup(h))
	}
	if p.dockerAPI {
		p.planDockerAPIOnOthers()
	}

	if len(p.refusals) == 0 {
		p.chooseAddresses()
	}
	if len(p.refusals) == 0 { // chooseAddresses may have added some
		p.planFirewalls()
		p.planRecovery()
		p.planJoins()
	}
	return p.plan
}

func (p *planner) refuseOnError(h *host, err error) {
	if err != nil {
		p.refusals = append(p.refusals, fmt.Errorf("%s: %w", h.name, err))
	}
}

func (p *planner) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *planner) addStep(s step) { p.steps = append(p.steps, s) }
