package nft

import (
	"errors"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// This file finds out which optional statements the kernel has for the rules of egress policies. A test may load a module,
// and a failed one takes several milliseconds, so the kernel is tested only once a host has such a policy.

// offers records the results of the tests.
type offers struct {
	// tested holds the conditions that have been tested, and found those that hold.
	tested, found needs
}

// probeFor tests the kernel for the statements that the given entries can use. No message may be queued on the socket.
func (f *Filter) probeFor(entries []entry) error {
	if !slices.ContainsFunc(entries, func(e entry) bool { return e.intent.IsEgress() }) {
		return nil
	}

	if slices.ContainsFunc(entries, func(e entry) bool { return checksNames(e.intent) }) {
		if err := f.probeQueue(); err != nil {
			return err
		}
	}

	reset := static("test", isProtocol(unix.IPPROTO_TCP), resetTCP())
	if err := f.probe(hasBridgeReject, nftables.TableFamilyBridge, reset); err != nil || f.offers.found&hasBridgeReject != 0 {
		return err
	}

	return f.probe(hasInetReject, tableFamily, reset)
}

// probe records whether the kernel accepts some rules at the prerouting hook, unless that is known. It creates a table and
// deletes it in the same batch, so no packet sees the rules.
func (f *Filter) probe(condition needs, family nftables.TableFamily, rules ...rule) error {
	if f.offers.tested&condition != 0 {
		return nil
	}

	l := layout{
		table:  &nftables.Table{Name: f.options.Table + "-probe", Family: family},
		chains: []chain{base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityFilter, nftables.ChainTypeFilter, rules...)},
	}
	l.make(f.conn, nil)
	f.conn.DelTable(l.table)

	err := f.conn.Flush()
	if err != nil && !lacksExpression(err) {
		return err
	}

	f.offers.tested |= condition
	if err == nil {
		f.offers.found |= condition
	}

	return nil
}

// lacksExpression reports whether err means that the kernel does not support an expression of a rule.
func lacksExpression(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EINVAL)
}
