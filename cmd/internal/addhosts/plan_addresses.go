package addhosts

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// chooseAddresses fills p.addresses with the address at which the others reach each host, and adds a refusal for a host
// without a usable one. The firewall rules need the addresses before the first join.
func (p *planner) chooseAddresses() {
	for _, h := range p.allHosts() {
		// Enter the cluster's current addresses first, so that no joining host can take one.
		if address := h.ownEntry().Address; address.IsValid() {
			p.addresses[h] = address
		}
	}

	for _, h := range p.hostsToSetUp() {
		address, err := p.chooseAddress(h)
		if err == nil && !h.inCluster() {
			err = p.checkAddressFree(address)
		}

		p.refuseOnError(h, err)
		if err != nil && h == p.inviter {
			return // the other hosts' addresses depend on their routes to the inviter
		}
		if address.IsValid() { // a cluster host behind NAT has none
			p.addresses[h] = address
		}
	}
}

// checkAddressFree returns an error if p.addresses already gives the address to a host.
func (p *planner) checkAddressFree(address netip.Addr) error {
	for _, other := range p.allHosts() {
		if p.addresses[other] != address {
			continue
		}
		if answeredSurvey := other.facts.complete; answeredSurvey {
			return fmt.Errorf("%s has the address %s too; name each host once, and give each its own address", other.name, address)
		}
		// The other host is known only by its cluster entry, which findOldEntry did not take for a reinstalled host's.
		return fmt.Errorf("the cluster's host %s has the address %s, and seems to be running; only if it is gone, run: %s",
			other.name, address, shellcmd.Line("dnet cluster rm --force", other.ownEntry().ID))
	}
	return nil
}

// chooseAddress returns a host's cluster address. In order of preference, that is its --address, its current address in
// the cluster, its address before a reinstall, or the address that SSH or its routes show.
func (p *planner) chooseAddress(h *host) (netip.Addr, error) {
	if h.addressFlag != "" {
		address, err := h.facts.resolveAddress(h.addressFlag)
		if err == nil && h.inCluster() && address != h.ownEntry().Address {
			err = errors.New("--address: it is in the cluster already, with another address")
		}
		return address, err
	}
	if h.inCluster() {
		return h.ownEntry().Address, nil
	}
	if old, reinstalled := p.oldEntries[h]; reinstalled {
		return old.Address, nil
	}

	if h == p.local {
		if address := p.guessLocalAddress(); address.IsValid() {
			return address, nil
		}
		if address, err := h.facts.resolveAddress(h.facts.defaultLink); err == nil && p.isAlone() {
			return address, nil // as "dnet cluster init" would choose
		}
		return netip.Addr{}, errors.New("SSH does not show at which address the other hosts reach it; give that with --address")
	}
	return h.addressTowards(p.addresses[p.inviter])
}

// guessLocalAddress returns the address of the local host that SSH shows, or zero.
func (f *fleet) guessLocalAddress() netip.Addr {
	if f.isOutside() {
		return f.local.dialledAddress()
	}

	// Use the address from which the named hosts see SSH connect, if it is this host's rather than a proxy's.
	// Behind 1:1 NAT, natAddress is that same address.
	sshSource := f.commonSSHClient()
	isOnInterface := f.local.facts.linkOf(sshSource) != ""
	if isOnInterface || f.local.natAddress.IsValid() {
		return sshSource
	}

	return netip.Addr{}
}

// addressTowards returns the address at which the inviter can reach h: normally the source address of h's route to the
// inviter. An inviter with a public address cannot reach a private one, so h then needs a 1:1 NAT address.
func (h *host) addressTowards(inviter netip.Addr) (netip.Addr, error) {
	source := h.facts.source
	switch {
	case !source.IsValid():
		return source, fmt.Errorf("it has no route to %s", inviter)
	case isPublic(source) || !isPublic(inviter):
		return source, nil
	case h.natAddress.IsValid() && h.natAddress.Is6() == inviter.Is6():
		return h.natAddress, nil
	}
	return netip.Addr{}, fmt.Errorf("it reaches %s from the private address %s; give the address at which the others "+
		`reach it with --address %s=ADDRESS. If it has none, use "dnet cluster join" there`, inviter, source, h.name)
}
