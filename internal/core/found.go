package core

import (
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// found indexes the observed kernel state, so that the objects relevant to one record can be looked up.
type found struct {
	byOwner     map[string][]netstate.Part
	byNamespace map[string][]netstate.Part // other programs' objects in container namespaces
	hostLinks   map[string]netstate.Link   // the host's links that are not marked as ours
	host        netstate.Part              // all host objects that are not marked as ours
	forwarding  []netstate.Sysctl          // the host's forwarding sysctls
}

func newFound(observed []netstate.Part) *found {
	f := &found{
		byOwner: make(map[string][]netstate.Part), byNamespace: make(map[string][]netstate.Part),
		hostLinks: make(map[string]netstate.Link),
	}
	for _, p := range observed {
		switch {
		case p.Owner != "":
			f.byOwner[p.Owner] = append(f.byOwner[p.Owner], p)
		case p.Namespace != "":
			f.byNamespace[p.Namespace] = append(f.byNamespace[p.Namespace], p)
		default:
			f.host = p
			for _, s := range p.Sysctls {
				if s.Key == netstate.Forwarding4 || s.Key == netstate.Forwarding6 {
					f.forwarding = append(f.forwarding, s)
				}
			}
			for _, l := range p.Links {
				f.hostLinks[l.Name] = l
			}
		}
	}
	return f
}

// of returns the observed kernel objects that must be compared with the given desired state. It also includes all
// objects marked with the given owner tags, because a record with no desired state may still have leftovers. For
// example, a process may have configured a sandbox's namespace and been killed before it updated the record.
func (f *found) of(owners []string, wanted []netstate.Part) []netstate.Part {
	var out []netstate.Part
	seen, namespaces := make(map[string]bool), make(map[string]bool)
	add := func(owner string) {
		if !seen[owner] {
			seen[owner] = true
			out = append(out, f.byOwner[owner]...)
		}
	}
	for _, owner := range owners {
		add(owner)
	}
	foreign := netstate.Part{Sysctls: f.forwarding}
	for _, p := range wanted {
		add(p.Owner)
		if p.Namespace != "" && !namespaces[p.Namespace] {
			namespaces[p.Namespace] = true
			out = append(out, f.byNamespace[p.Namespace]...)
		}
		if p.Namespace == "" {
			f.addForeign(&foreign, p)
			for _, l := range p.Links {
				add(netstate.Unmarked + l.Name) // also find the link if it has lost the interface alias that marks it as ours
			}
		}
	}
	return handedOver(append(out, foreign), wanted)
}

// addForeign looks for host links that the desired state p needs, and that exist without being marked as ours, such as a
// bridge that the user created. It appends each link, with its addresses and fast path state, to the "foreign"
// parameter.
func (f *found) addForeign(foreign *netstate.Part, p netstate.Part) {
	for _, wanted := range p.Links {
		link, ok := f.hostLinks[wanted.Name]
		if !ok {
			continue
		}
		foreign.Links = append(foreign.Links, link)
		for _, fast := range f.host.FastPaths {
			if fast.Link == link.Name {
				foreign.FastPaths = append(foreign.FastPaths, fast)
			}
		}
		for _, a := range f.host.Addrs {
			if a.Link == link.Name {
				foreign.Addrs = append(foreign.Addrs, a)
			}
		}
	}
}

// handedOver returns the observed kernel state plus the links that a container engine such as Docker has moved into
// containers. A repair then sees those links as present and does not recreate them. A veth pair with one moved end
// counts as intact.
func handedOver(observed, wanted []netstate.Part) []netstate.Part {
	taken := make(map[netstate.Peer]bool)
	for _, p := range wanted {
		for _, l := range p.Links {
			if l.Handover {
				taken[netstate.Peer{Namespace: p.Namespace, Name: l.Name}] = true
			}
		}
	}
	if len(taken) == 0 {
		return observed
	}
	out := slices.Clone(observed)
	for _, p := range wanted {
		i := slices.IndexFunc(out, func(o netstate.Part) bool { return o.Owner == p.Owner && o.Namespace == p.Namespace })
		if i < 0 {
			i = len(out)
			out = append(out, netstate.Part{Owner: p.Owner, Namespace: p.Namespace})
		}
		out[i].Links = slices.Clone(out[i].Links)
		for _, l := range p.Links {
			if !l.Handover && !taken[l.Peer] {
				continue
			}
			j := slices.IndexFunc(out[i].Links, func(there netstate.Link) bool { return there.Name == l.Name })
			switch {
			case j < 0:
				out[i].Links = append(out[i].Links, l)
			case out[i].Links[j].Kind == l.Kind:
				out[i].Links[j].Peer = l.Peer
			}
		}
	}
	return out
}
