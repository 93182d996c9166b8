package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the bridge table's rules for the addresses that DNS answers have allowed.

// granted returns the chain that checks frames to an address that appeared in an allowed DNS answer. A frame is allowed
// if the address was resolved recently or is still in use, and goes to the chain "then". Any other frame returns to the calling chain.
func granted(name, then string) chain {
	c := chain{name: name}
	for _, f := range families() {
		c.rules = append(c.rules,
			static("allow a resolved address that is still in use", f.grantAddress(), inSet(setUsed+f.suffix), goTo(then)),
			static("allow an address that was resolved recently", f.grantAddress(), inSet(setAnswered+f.suffix), goTo(then)))
	}
	return c
}

// grantAddress matches packets of this IP family, and loads a key for the sets of DNS-allowed addresses. The key
// consists of the input bridge port's name and the destination address.
func (f family) grantAddress() match {
	return all(etherType(f.etherType()), meta(expr.MetaKeyIIFNAME, register1), f.address(f.destination, behindName))
}

// byName returns the chain that accepts frames to an address that a DNS answer has allowed. Such an address may since
// have become one of the host's own, which the bridge table cannot detect. The chain therefore tags new connections
// with namePriority, and the inet table drops tagged packets that are addressed to the host.
func byName() chain {
	return chain{name: chainByName, rules: append(renewals(),
		static("accept TCP segments other than a SYN", midStream(), pass()),
		static("accept under an audit-only policy", isAudited(""), pass()),
		static("accept if a policy also allows the address itself", jump(chainPlaces)),
		static("tag as allowed only by a DNS name", setPriority(namePriority), accept()))}
}

// bySite is like byName for checked grants. It tags every packet and not just the SYN, so that the loss of a conntrack entry
// does not skip the check. See [Options.serverNames].
func bySite() chain {
	quic := static("return for QUIC, whose server name is not checked", isProtocol(unix.IPPROTO_UDP), destinationPort(register1), equals(port(cnm.PortHTTPS)...), leave())

	return chain{name: chainBySite, rules: slices.Concat([]rule{quic}, renewals(), []rule{
		static("accept if a policy also allows the address itself", jump(chainPlaces)),
		static("tag for a check that only logs", tag(), isAudited(""), setPriority(auditPriority), accept()),
		static("tag for the check of the server name", setPriority(checkPriority), accept()),
	})}
}

func renewals() (rules []rule) {
	for _, f := range families() {
		rules = append(rules, static("refresh the address's idle timeout", f.grantAddress(), updateSet(setUsed+f.suffix, netstate.GrantIdleTime)))
	}

	return rules
}
