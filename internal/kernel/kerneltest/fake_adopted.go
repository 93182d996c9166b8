package kerneltest

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// adopt removes the link want.Source from the fake host namespace, and returns it under its new name. The link's
// addresses and routes are not carried over.
func (f *Fake) adopt(want netstate.Link) (*fakeLink, error) {
	host := f.spaces[""]
	source, ok := host.links[want.Source]
	switch {
	case !ok:
		return nil, notFound("link %q: not found on the host", want.Source)
	case source.owner != "", want.Source == "lo", source.Master != "",
		slices.ContainsFunc(host.addrs, func(a ownedAddr) bool { return a.Link == want.Source }):
		return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("link %q: the host has a use for it", want.Source))
	}
	delete(host.links, want.Source)
	adopted := *source
	adopted.was, adopted.Link = source.Kind, netstate.Link{
		Name: want.Name, Kind: netstate.Adopted, Source: want.Source, MAC: source.MAC, MTU: source.MTU, Down: true,
	}
	return &adopted, nil
}

// giveBack moves an adopted link from the namespace s back to the host, under its original name.
func (f *Fake) giveBack(s *fakeSpace, link *fakeLink) {
	s.delete(link.Name)
	f.spaces[""].links[link.Source] = &fakeLink{Link: netstate.Link{Name: link.Source, Kind: link.was, MAC: link.MAC, MTU: link.MTU, Down: true}}
}
