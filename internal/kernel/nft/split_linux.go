package nft

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// onlyAllows reports whether a firewall rule can only let more packets through, never fewer. Only such allow rules can
// number in the thousands. [Filter.commitInSteps] may split allow rules over several batches, but applies all other
// rules in one atomic batch.
func onlyAllows(e entry) bool {
	switch e.intent.Kind {
	case netstate.Reach, netstate.Settled, netstate.Permit, netstate.PermitPorts, netstate.AllowClients, netstate.AllowProxy, netstate.Sender, netstate.Admit, netstate.Publish, netstate.Open:
		return true
	}
	return false
}

// commitInSteps applies changes that are too large for one netlink datagram. (In a user namespace, net.core.wmem_max
// limits the datagram size.) There are three steps: remove the old allow rules, change all other rules in one
// transaction, and add the new allow rules. This order never passes a packet that both the old and the new rules drop.
//
// Two exceptions keep allowed traffic flowing. The allow rules of a new policy are added before the policy takes
// effect, and those of a deleted policy are removed last.
//
// After an error, some steps may have been applied. Applying the reverse changes undoes them.
func (f *Filter) commitInSteps(gone, come []entry) error {
	revoked, restGone := partition(gone, onlyAllows)
	granted, restCome := partition(come, onlyAllows)
	before, after := make(map[uint32]bool), make(map[uint32]bool) // numbers of policies that a port refers to
	going := make(map[entry]bool, len(restGone))
	for _, e := range restGone {
		going[e] = true
	}
	for e := range f.present {
		if e.intent.Link != "" {
			for _, number := range []uint32{e.intent.PolicyNumber, e.intent.Sources} {
				before[number], after[number] = true, after[number] || !going[e]
			}
		}
	}
	for _, e := range come { // if a policy gets new rules, its old allow rules are removed first, because the ranges may overlap
		after[e.intent.PolicyNumber], after[e.intent.Sources] = true, true
	}
	last, revoked := partition(revoked, func(e entry) bool { return e.intent.PolicyNumber != 0 && !after[e.intent.PolicyNumber] })
	// Add the allow rules of new policies before the atomic batch that puts those policies in force. Do not do so if
	// another version of this library may have left a policy table in the kernel (f.remnant). An early batch would
	// replace that table, leaving its policies unenforced until the atomic batch ran.
	ahead, granted := partition(granted, func(e entry) bool { return e.intent.PolicyNumber != 0 && !before[e.intent.PolicyNumber] && !f.remnant })

	remove := func(some []entry) error { return f.commitBatch(some, nil) }
	add := func(some []entry) error { return f.commitBatch(nil, some) }
	if err := inHalves(revoked, remove); err != nil {
		return err
	}
	if err := inHalves(ahead, add); err != nil {
		return err
	}
	if err := f.commitBatch(restGone, restCome); err != nil {
		return err
	}
	if err := inHalves(granted, add); err != nil {
		return err
	}
	return inHalves(last, remove)
}

// inHalves commits entries in one batch. If that is too large, it splits them in half, recursively.
func inHalves(entries []entry, commit func([]entry) error) error {
	if err := commit(entries); !errors.Is(err, unix.EMSGSIZE) || len(entries) == 1 {
		return err
	}
	if err := inHalves(entries[:len(entries)/2], commit); err != nil {
		return err
	}
	return inHalves(entries[len(entries)/2:], commit)
}

func partition(entries []entry, test func(entry) bool) (yes, no []entry) {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !test(e) }), slices.DeleteFunc(slices.Clone(entries), test)
}
