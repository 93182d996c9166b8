package rig

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

// MoveMember gives the etcd member at an old address the host's present one, as dnet-store does in a recovery.
func (h *Host) MoveMember(old netip.Addr) {
	url := func(a netip.Addr) string { return "https://" + netip.AddrPortFrom(a, membership.PeerPort).String() }
	e := h.cluster.etcd
	e.edit(func() {
		for _, m := range e.members {
			if m.PeerURLs[0] == url(old) {
				m.PeerURLs = []string{url(h.Address())}
			}
		}
	})
}
