package iptables

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Filter manages our iptables chains. It is safe for concurrent use.
type Filter struct {
	options Options
	// variant is VariantNFT or VariantLegacy.
	variant string
	// families holds the commands of each usable address family.
	families []programs
	// missing holds the reason why a family is unusable. The key is true for IPv6.
	missing map[bool]error
	// inside runs a function in the host's namespace.
	inside   func(func() error) error
	children children

	mu sync.Mutex // guards the fields below, and is held while a subprocess runs
	// states caches the installed rules of each IP family, with the same indexes as f.families. A family's state is nil
	// if its rules are unknown or it has none.
	states []*state
	// wanted holds each IP family's desired rules, as applied or observed so far.
	wanted []map[entry]bool
	// seal detects when another program changes the iptables rules. It is nil until first needed.
	seal changeDetector
	// seen is the number of changes by other programs that f.seal had counted when the rule cache (f.states) was last
	// known to be valid.
	seen int
	// hidden counts the changes by other programs that only Observe has found, because they coincided with ours.
	hidden int
	// own counts the changes that this Filter has made to the tables.
	own int
	// leadDue is true if the jumps that we insert above Docker's rules in the FORWARD chain are out of date. KeepLead
	// updates them.
	leadDue bool
}

// Open locates the iptables commands without changing anything. It returns Unsupported if there are none, and Invalid
// for bad options.
func Open(options Options) (*Filter, error) {
	const op = "open iptables"
	if err := options.check(); err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	f := &Filter{options: options, variant: options.Variant, missing: make(map[bool]error), inside: options.Run}
	if f.inside == nil {
		f.inside = func(fn func() error) error { return fn() }
	}
	for _, six := range []bool{false, true} {
		p, err := find(familyOf(six), options.Variant)
		if err != nil {
			f.missing[six] = err
			continue
		}
		f.families = append(f.families, p)
	}
	if len(f.families) == 0 {
		return nil, cnm.E(op, cnm.Unsupported, errors.Join(f.missing[false], f.missing[true]))
	}
	f.states, f.wanted = make([]*state, len(f.families)), make([]map[entry]bool, len(f.families))
	f.forget()
	if f.variant == "" {
		var err error
		if f.variant, err = variantOf(f.families[0].restore); err != nil {
			return nil, cnm.E(op, cnm.Unsupported, err)
		}
	}
	return f, nil
}

func (o Options) check() error {
	if !regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`).MatchString(o.Instance) {
		return fmt.Errorf("instance %q: want 1 to 64 letters, digits, '-' or '_'", o.Instance)
	}
	switch o.Variant {
	case "", VariantNFT, VariantLegacy:
		return nil
	}
	return fmt.Errorf("variant %q: want %q, %q or none", o.Variant, VariantNFT, VariantLegacy)
}

// Variant returns the iptables variant in use: [VariantNFT] or [VariantLegacy].
func (f *Filter) Variant() string { return f.variant }

// forget discards the cached kernel state and the desired state.
func (f *Filter) forget() {
	clear(f.states)
	for i := range f.wanted {
		f.wanted[i] = make(map[entry]bool)
	}
}

// Close closes the sockets that detect other programs' changes, and leaves the chains in place. No operation may be
// running.
func (f *Filter) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.states)
	if f.seal == nil {
		return nil
	}
	err := f.seal.close()
	f.seal, f.seen = nil, 0
	return errno.Wrap("close iptables", err)
}

// Apply adds and removes firewall rules ([netstate.Intent]). The changes to one table are atomic. A change that has no
// effect is not an error.
//
// Apply creates an IP family's chains with the family's first rule, and deletes them with the last. In each family that
// it changes, Apply also restores any of our rules that another program has deleted since they were added or last
// observed.
//
// Apply returns Exists if a port would be published twice, and Unsupported if a rule's IP family has no iptables
// commands.
func (f *Filter) Apply(ctx context.Context, changes netstate.Changes) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	wants, err := f.wants(changes)
	if err != nil {
		return cnm.Wrap("iptables", err)
	}
	return cnm.Wrap("iptables", f.persist(ctx, func(ctx context.Context) error { return f.attempt(ctx, wants) }))
}

const (
	// attempts is the maximum number of tries for an operation that fails because other programs change the tables.
	attempts = 7
	// The delay before a retry doubles from firstPause to lastPause.
	firstPause, lastPause = 5 * time.Millisecond, 160 * time.Millisecond
)

// persist calls the given function, and retries it after two kinds of failure: our cache of the installed rules may have
// been stale, or another program was changing the iptables rules at the same time.
func (f *Filter) persist(ctx context.Context, try func(context.Context) error) error {
	retry := backoff.Backoff{First: firstPause, Max: lastPause}
	for n := 1; ; n++ {
		known := slices.ContainsFunc(f.states, func(s *state) bool { return s != nil })
		err := try(ctx)
		if err == nil {
			return nil
		}
		clear(f.states)
		busy := errors.Is(err, errBusy)
		if ctx.Err() != nil || n == attempts || (!busy && !known) {
			return err
		}
		if busy && retry.Wait(ctx) != nil {
			return err
		}
	}
}

// wants validates the changes and reduces them to one addition or removal per firewall rule. If a rule is changed
// several times, the last change wins.
func (f *Filter) wants(changes netstate.Changes) ([]want, error) {
	var out []want
	index := make(map[entry]int)
	for _, c := range changes {
		intent, ok := c.Object.(netstate.Intent)
		if !ok || (c.Verb != netstate.Add && c.Verb != netstate.Remove) {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("%s: is no addition or removal of an intent", c))
		}
		w := want{entry{c.Owner, intent}, c.Verb}
		if err := w.check(); err != nil && c.Verb == netstate.Remove {
			continue // an invalid rule cannot have been installed
		} else if err != nil {
			return nil, cnm.E(c.String(), cnm.Invalid, err)
		}
		if c.Verb == netstate.Add && !f.serves(intent) {
			if closes(intent) && errors.Is(f.missing[intent.Is6()], errNoIPv6) {
				continue // without IPv6 there is no traffic to block
			}
			return nil, cnm.E(c.String(), cnm.Unsupported, f.missing[intent.Is6()])
		}
		if i, again := index[w.entry]; again {
			out[i] = w
			continue
		}
		index[w.entry] = len(out)
		out = append(out, w)
	}
	return out, nil
}

// closes reports whether the firewall rule only blocks traffic.
func closes(i netstate.Intent) bool {
	return i.Kind == netstate.Confine || (i.Kind == netstate.Inbound && i.Policy == netstate.Nothing)
}

// serves reports whether the intent applies to at least one IP family that has working iptables commands.
func (f *Filter) serves(i netstate.Intent) bool {
	return slices.ContainsFunc(f.families, func(p programs) bool { return p.concerns(i) })
}

// attempt applies the changes once to each affected family.
func (f *Filter) attempt(ctx context.Context, wants []want) error {
	if err := f.inspect(); err != nil {
		return err
	}
	byFamily := make([][]want, len(f.families))
	for i := range f.families {
		var err error
		if byFamily[i], err = f.prepare(ctx, i, wants); err != nil {
			return err
		}
	}
	for i, p := range f.families {
		if len(byFamily[i]) == 0 {
			continue
		}
		s := newScript(f.options, p.family)
		s.plan(f.states[i], byFamily[i])
		if err := f.restore(ctx, p, s.String()); err != nil {
			return err
		}
		if !f.states[i].whole {
			f.states[i] = nil
		}
		for _, w := range byFamily[i] {
			if w.verb == netstate.Add {
				f.wanted[i][w.entry] = true
			} else {
				delete(f.wanted[i], w.entry)
			}
		}
	}
	return nil
}

// prepare returns those of the requested additions and removals that apply to the IP family f.families[i]. If that
// family's rules are not cached, prepare reads them from the kernel, and includes an addition for each desired rule
// that is missing. It returns an error if two rules conflict.
func (f *Filter) prepare(ctx context.Context, i int, wants []want) ([]want, error) {
	p := f.families[i]
	here := slices.DeleteFunc(slices.Clone(wants), func(w want) bool { return !p.concerns(w.intent) })
	if len(here) == 0 {
		return nil, nil
	}
	if f.states[i] == nil {
		st, err := f.load(ctx, p)
		if err != nil {
			return nil, err
		}
		f.states[i] = st
		named := make(map[entry]bool)
		for _, w := range here {
			named[w.entry] = true
		}
		for _, e := range slices.SortedFunc(maps.Keys(f.wanted[i]), entry.compare) {
			if !named[e] && !st.present[e] {
				here = append(here, want{e, netstate.Add})
			}
		}
	}
	return here, f.states[i].conflict(here)
}

// conflict returns an error if, after the requested changes, two firewall rules would need the same exclusive resource,
// such as a host port.
func (s *state) conflict(wants []want) error {
	going := make(map[entry]bool)
	leaving := make(map[netstate.Intent]int)
	for _, w := range wants {
		if w.verb == netstate.Remove && s.present[w.entry] {
			going[w.entry] = true
			if key, ok := claim(w.intent); ok {
				leaving[key]++
			}
		}
	}
	added := make(map[netstate.Intent]netstate.Intent)
	for _, w := range wants {
		key, ok := claim(w.intent)
		if w.verb != netstate.Add || !ok {
			continue
		}
		other, taken := added[key]
		if !taken {
			other, taken = s.claims[key].intent, s.claims[key].owners > leaving[key]
		}
		if !taken && ranges(w.intent) {
			other, taken = s.overlapping(w.intent, going, added)
		}
		if taken && other != w.intent {
			return cnm.E("add "+w.intent.String(), cnm.Exists, fmt.Errorf("%q is in force, remove that first", other))
		}
		added[key] = w.intent
	}
	return nil
}

// overlapping returns a published port range that overlaps the given intent's range, and whether there is one. It
// searches the installed ranges and the "added" map. It skips installed ranges in the "going" map, which are being
// removed.
func (s *state) overlapping(i netstate.Intent, going map[entry]bool, added map[netstate.Intent]netstate.Intent) (netstate.Intent, bool) {
	for e := range s.present {
		if !going[e] && ranges(e.intent) && overlap(e.intent, i) {
			return e.intent, true
		}
	}
	for _, other := range added {
		if ranges(other) && overlap(other, i) {
			return other, true
		}
	}
	return netstate.Intent{}, false
}

// restore runs iptables-restore with the given text as its input. It does nothing if the text is empty.
func (f *Filter) restore(ctx context.Context, p programs, text string) error {
	if text == "" {
		return nil
	}
	f.seal.broken() // count other programs' changes now, so that they are not mistaken for ours
	_, err := f.run(ctx, text, p.restore, "--noflush", "--wait="+lockSeconds)
	f.seal.use(p.family)
	f.seal.ours()
	f.own++
	return err
}

// load reads our rules of one family from the kernel. If they have another layout, it converts them first.
func (f *Filter) load(ctx context.Context, p programs) (*state, error) {
	text, err := f.run(ctx, "", p.save)
	if err != nil {
		return nil, err
	}

	if script := f.options.convert(p.family, text); script != "" {
		if err := f.restore(ctx, p, script); errors.Is(err, errBusy) {
			return nil, err
		} else if err != nil {
			slog.Warn("cannot convert the iptables rules of another release; replacing them one network at a time", "error", err)
		}
		if text, err = f.run(ctx, "", p.save); err != nil {
			return nil, err
		}
	}

	s := f.options.read(p.family, text)
	f.leadDue = f.leadDue || f.options.lead(p.family, text) != ""
	if s.whole {
		f.seal.use(p.family)
	}
	return s, nil
}

// loadAll reads our rules of all families from the kernel.
func (f *Filter) loadAll(ctx context.Context) ([]*state, error) {
	states := make([]*state, len(f.families))
	err := f.persist(ctx, func(ctx context.Context) error {
		err := f.inspect()
		for i, p := range f.families {
			if err == nil {
				states[i], err = f.load(ctx, p)
			}
		}
		return err
	})
	return states, err
}

// Observe returns the installed firewall rules, grouped by the network or endpoint that they belong to. It leaves out
// an IP family whose chains or static rules are damaged. The caller then sees that family's rules as missing, and adds
// them again.
func (f *Filter) Observe(ctx context.Context) ([]netstate.Part, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	states, err := f.loadAll(ctx)
	if err != nil {
		return nil, cnm.Wrap("iptables", err)
	}
	inForce, cached := f.inForce(states), slices.Clone(f.states)
	f.forget()
	for i, s := range states {
		s.confirm(inForce, f.families[i].family, f.options.prefix())
		if cached[i] != nil && (!s.whole || !maps.Equal(s.present, cached[i].present)) {
			f.hidden++
		}
		maps.Copy(f.wanted[i], s.present)
		if s.whole {
			f.states[i] = s
		}
	}
	return netstate.IntentParts(maps.Keys(inForce), entry.split), nil
}

// inForce returns the entries whose iptables rules are present in every IP family that they apply to.
func (f *Filter) inForce(states []*state) map[entry]bool {
	all := make(map[entry]bool)
	for _, s := range states {
		for e := range s.present {
			all[e] = true
		}
	}
	for e := range all {
		for i, p := range f.families {
			if p.concerns(e.intent) && !states[i].present[e] {
				delete(all, e)
			}
		}
	}
	return all
}

// Delete removes this instance's chains and the jumps to them. It is not an error if there are none.
func (f *Filter) Delete(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget()
	err := f.persist(ctx, func(ctx context.Context) error {
		if err := f.inspect(); err != nil {
			return err
		}
		var errs []error
		for _, p := range f.families {
			text, err := f.run(ctx, "", p.save)
			if err == nil {
				s := newScript(f.options, p.family)
				s.clear(f.options.read(p.family, text), nil)
				err = f.restore(ctx, p, s.String())
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
	return cnm.Wrap("iptables: delete chains", err)
}
