package iptables

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftevents"
)

// Watch calls notify, from one goroutine, within a third of a second after another program may have changed our chains
// or the jumps to them. A burst is reported once. With iptables-legacy, any change to the tables counts. When ctx is
// done, Watch stops and calls done. If it returns an error, done is not called.
func (f *Filter) Watch(ctx context.Context, notify, done func()) error {
	if f.variant == VariantLegacy {
		return f.watchSizes(ctx, notify, done)
	}
	return f.inside(func() error { return nftevents.Watch(ctx, 0, f.foreign, notify, done) })
}

// Attributes of nf_tables rule and chain messages (include/uapi/linux/netfilter/nf_tables.h).
const (
	attributeRuleChain = 2 // NFTA_RULE_CHAIN
	attributeChainName = 3 // NFTA_CHAIN_NAME
)

// foreign reports whether an event may affect our rules and was not caused by one of our subprocesses. Each subprocess
// has one netlink socket, whose port ID is its PID.
func (f *Filter) foreign(m nftevents.Message) bool {
	return f.options.concerned(m) && !f.children.has(m.Sender)
}

// concerned reports whether an event may affect our rules.
func (o Options) concerned(m nftevents.Message) bool {
	if m.Family != unix.NFPROTO_IPV4 && m.Family != unix.NFPROTO_IPV6 {
		return false
	}
	f := familyOf(m.Family == unix.NFPROTO_IPV6)
	if !slices.Contains(f.tables(), table(m)) {
		return false
	}
	switch m.Kind {
	case unix.NFT_MSG_DELTABLE:
		return true
	case unix.NFT_MSG_NEWCHAIN, unix.NFT_MSG_DELCHAIN:
		name := m.Text(attributeChainName)
		return strings.HasPrefix(name, o.prefix()) || name == chainUser
	case unix.NFT_MSG_NEWRULE, unix.NFT_MSG_DELRULE:
		name := m.Text(attributeRuleChain)
		leads := slices.ContainsFunc(f.jumps(table(m)), func(r rule) bool { return r.chain == name })
		// Docker deletes rules of its own from PREROUTING and POSTROUTING whenever a container stops.
		lostJump := leads && m.Kind == unix.NFT_MSG_DELRULE && (name == builtinForward || m.Mentions(o.prefix()))
		isDockersJump := name == builtinForward && m.Mentions(chainUser)
		namesBridges := slices.Contains([]string{chainDockerBridge, "DOCKER-INTERNAL", "DOCKER-ISOLATION-STAGE-1"}, name)
		return strings.HasPrefix(name, o.prefix()) || lostJump || isDockersJump || namesBridges
	}
	return false
}

func table(m nftevents.Message) string { return m.Text(nftevents.AttributeTable) }
