package nft

import (
	"errors"
	"maps"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file compares the tables in the calling thread's namespace with their desired state.

// countRules returns the number of rules in a chain, or zero if the chain does not exist. A concurrent change can
// interrupt the dump and make the count wrong, which at worst makes the caller rewrite a correct table.
func countRules(family byte, table, chain string) (int, error) {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: unix.NFNETLINK_V0})
	request.AddData(nl.NewRtAttr(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(table)))
	if chain != "" { // an empty name counts the rules of all chains
		request.AddData(nl.NewRtAttr(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain)))
	}
	rules, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	if errors.Is(err, nl.ErrDumpInterrupted) {
		err = nil
	}
	return len(rules), err
}

// hasRules reports whether a chain exists and has rules. Existence alone is not enough, because "nft flush table"
// deletes the rules but keeps the chains.
func hasRules(family byte, table, chain string) (bool, error) {
	count, err := countRules(family, table, chain)
	return count > 0, err
}

// elementsIfPresent returns a set's elements, or none if the set does not exist. The library's error lacks the errno, so
// it asks the kernel for the set.
func elementsIfPresent(conn *nftables.Conn, set *nftables.Set) ([]nftables.SetElement, error) {
	found, err := conn.GetSetElements(set)
	if err == nil {
		return found, nil
	}
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETSET, 0)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: byte(set.Table.Family), Version: unix.NFNETLINK_V0})
	request.AddData(nl.NewRtAttr(unix.NFTA_SET_TABLE, nl.ZeroTerminated(set.Table.Name)))
	request.AddData(nl.NewRtAttr(unix.NFTA_SET_NAME, nl.ZeroTerminated(set.Name)))
	if _, absent := request.Execute(unix.NETLINK_NETFILTER, 0); errors.Is(absent, unix.ENOENT) {
		return nil, nil
	}
	return nil, err
}

// Holds reports whether the kernel has the ingress tables. If deep is true, it also checks all their rules and
// elements.
func (i *Ingress) Holds(want *netstate.Ingress, deep bool) (same bool, err error) {
	for _, f := range families() {
		if same, err = hasRules(f.protocol, i.Table, chainBack); same && deep {
			same, err = i.holdsFamily(f, want)
		}
		if !same {
			break
		}
	}
	return same, errno.Wrap("nftables: read the ports of services", err)
}

func (i *Ingress) holdsFamily(f family, want *netstate.Ingress) (bool, error) {
	opened, err := dial(Options{})
	if err != nil {
		return false, err
	}
	defer opened.conn.CloseLasting() //nolint:errcheck // nothing was written
	l := i.layout(f, want)
	if whole, err := l.whole(opened.conn, opened.raw); !whole {
		return false, err
	}
	wanted := l.elements(want)
	for _, shape := range l.shapes {
		if shape.learned > 0 {
			continue // skip dynamic sets, which the rules fill as packets arrive
		}
		if found, err := readElements(opened.conn, shape.set(l.table, 0)); err != nil || !maps.EqualFunc(found, wanted[shape.name], sameValue) {
			return false, err
		}
	}
	return true, nil
}

// HasGateway reports whether the gateway table exists and has rules.
func HasGateway() (bool, error) {
	there, err := hasRules(unix.NFPROTO_INET, gatewayTable, chainGateway)
	return there, errno.Wrap("nftables: look for the gateway", err)
}

// HasMesh reports whether a Mesh's table exists and has rules. It returns true for the zero Mesh, which needs no table.
func HasMesh(table string, want netstate.Mesh) (bool, error) {
	if want.IsZero() {
		return true, nil
	}
	there, err := hasRules(unix.NFPROTO_IPV4, table, chainPublish)
	return there, errno.Wrap("nftables: look for the ports of a swarm", err)
}
