package floating

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Status is a floating address as this host sees it now.
type Status struct {
	Address netip.Addr
	// Services lists the services whose ports are published on the floating address.
	Services []Service
	// HostID and Host are the engine ID and the name of the host that has the address; empty if no such host is known.
	HostID, Host string
	// Problem says why no host is known to have the address.
	Problem string
}

// Addresses returns the status of all floating addresses, sorted by address.
//
// If this host takes part in an address's election, the holder is the machine that answers for the address on the LAN.
// This information is available even without quorum. For any other address, the holder is taken from the records that
// the candidate hosts have published.
func (f *Feature) Addresses() (out []Status) {
	if !f.inUse.Load() && !f.Core.Queue.Busy(kindElections, "") {
		return nil
	}
	v, electors := f.Core.View(), f.allElectors()
	all, _ := declared(v)
	name, _ := f.Core.Hostname() // on error, the host is still identified by its ID
	for _, address := range slices.SortedFunc(maps.Keys(all), netip.Addr.Compare) {
		s, own := Status{Address: address, Services: all[address].services}, &status{}
		if e := electors[address]; e != nil {
			own = e.status.Load()
		}
		slices.SortFunc(s.Services, func(a, b Service) int {
			return cmp.Or(cmp.Compare(a.NetworkID, b.NetworkID), cmp.Compare(a.Name, b.Name))
		})
		s.findHolder(v, name, own)
		out = append(out, s)
	}
	return out
}

// findHolder sets s.HostID and s.Host to the host that has the floating address, or else sets s.Problem. The "name"
// parameter is this host's name, and "own" is this host's election status.
func (s *Status) findHolder(v *cnm.View, name string, own *status) {
	if own.Held {
		s.HostID, s.Host = v.Self().ID, name
		return
	}
	if !own.holder.IsZero() {
		if node := nodeAt(v, s.Address, own.holder); node != nil {
			s.HostID, s.Host = node.ID, node.Name
		} else {
			s.Problem = cmp.Or(own.Problem, fmt.Sprintf("%s answers for it, and is not known as a host yet", own.holder))
		}
		return
	}
	var problems []string
	if own.Problem != "" {
		problems = append(problems, fmt.Sprintf("on host %q: %s", name, own.Problem))
	}
	pending := own.onSegment && own.Problem == ""
	for _, node := range nodes(v) {
		switch c, is := candidacy(node, s.Address); {
		case !is || node.Down:
		case c.Held:
			s.HostID, s.Host = node.ID, node.Name
			return
		case c.Problem != "":
			problems = append(problems, fmt.Sprintf("on host %q: %s", node.Name, c.Problem))
		default:
			pending = true
		}
	}
	switch {
	case pending:
		s.Problem = "its candidates are probing it"
	case len(problems) > 0:
		s.Problem = problems[0]
	default:
		s.Problem = "no candidate on its segment is up"
	}
}

func candidacy(node cnm.Node, address netip.Addr) (cnm.Candidacy, bool) {
	i := slices.IndexFunc(node.Candidacies, func(c cnm.Candidacy) bool { return c.Address == address })
	if i < 0 {
		return cnm.Candidacy{}, false
	}
	return node.Candidacies[i], true
}

// nodeAt returns the cluster host that uses the given MAC address in the election for a floating address. It returns
// nil if there is no such host.
func nodeAt(v *cnm.View, address netip.Addr, mac netstate.MAC) *cnm.Node {
	for _, node := range nodes(v) {
		if c, is := candidacy(node, address); is && c.MAC == mac {
			return &node
		}
	}
	return nil
}
