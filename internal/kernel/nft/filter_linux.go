package nft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// socketBuffer is the socket buffer size in bytes for a batch of ten thousand elements. The kernel accepts a batch only
// as a single datagram.
const socketBuffer = 16 << 20

// attempts is the maximum number of tries for a batch that fails because the table differs from the cached state, or
// because the kernel is busy.
const attempts = 4

// Filter manages this library's nftables tables in one namespace. It is safe for concurrent use.
type Filter struct {
	options Options
	layouts []layout
	// sets holds the sets of all tables, by name.
	sets map[string]*nftables.Set
	socket

	upgraded  sync.Once
	observing sync.Mutex // held while the tables are read without holding mu
	mu        sync.Mutex // guards what follows; held while a batch is in flight
	// present caches the firewall rules that are in the kernel's tables. It is nil until the tables have been read.
	present map[entry]bool
	// filled counts the entries in each optional table (one that exists only while it has entries).
	filled map[*nftables.Table]int
	// remnant is set if another version of this library may have left an optional table, such as a policy table, in the
	// kernel. Such a table can exist even though f.filled counts no entries for it.
	remnant bool
	// broken holds the names of the tables that are missing or damaged. The next batch must create them. For example,
	// the main table is missing after the host switches to nftables from another firewall backend.
	broken map[string]bool
	// changed records the firewall rules that Apply adds or removes while observeUnlocked is reading the tables. It is
	// nil at all other times.
	changed map[entry]bool
	traces  traces
	hooks   hooks
	offers  offers
	routing routing
	ports   Ports
	// hasSpares is true while the Filter keeps tables for the next confined container; see [Filter.withSpares].
	hasSpares bool
	// portsDue is true if the last SetPorts has failed.
	portsDue bool
	// limit is the per-container connection limit that the rules enforce.
	limit int
	// limitErr is set if the kernel cannot enforce a connection limit.
	limitErr error
	// sparesFastPath is true if the kernel has conntrack timeout policies, so that the limit can leave out the fast path.
	sparesFastPath bool
}

// entry is a firewall rule (an intent) and the network or endpoint that it belongs to.
type entry struct {
	owner  string
	intent netstate.Intent
}

func (e entry) split() (owner string, intent netstate.Intent) { return e.owner, e.intent }

// maxComment is the maximum length in bytes of an element's comment: NFT_USERDATA_MAXLEN minus the attribute header and
// the terminating zero.
const maxComment = 253

// Open opens a netlink socket in the namespace, without changing any table. It returns Unsupported if the kernel lacks
// nftables.
func Open(options Options) (*Filter, error) {
	f := &Filter{options: options, layouts: options.layouts(), sets: make(map[string]*nftables.Set)}
	var err error
	if f.socket, err = dial(options); err != nil {
		return nil, err
	}
	for _, l := range f.layouts {
		for _, shape := range l.shapes {
			f.sets[shape.name] = shape.set(l.table, uint32(len(f.sets)+1))
		}
	}
	if _, err := f.conn.ListTablesOfFamily(tableFamily); err != nil {
		err = cnm.E("open nftables", cnm.Unsupported, fmt.Errorf("this kernel has no nftables of family inet (CONFIG_NF_TABLES_INET, module nf_tables): %w", err))
		return nil, errors.Join(err, f.conn.CloseLasting())
	}
	if !options.Transient { // a short-lived process probes for connection limit support only if it reads the tables, which is rare
		f.settleLimit(limitChains)
	} else {
		f.routing = routingBySource // assume source routing, because no daemon would notice a routing rule added later
	}
	return f, nil
}

// Close closes the socket; the tables stay.
func (f *Filter) Close() error { return errors.Join(f.dropSpares(), f.conn.CloseLasting()) }

// Apply adds and removes firewall rules atomically. The tables are created with the first rule and deleted with the
// last. Only changes that exceed the socket's buffer take several transactions; see [Filter.commitInSteps].
func (f *Filter) Apply(ctx context.Context, changes netstate.Changes) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applyLocked(ctx, f.withSpares(changes))
}

func (f *Filter) applyLocked(ctx context.Context, changes netstate.Changes) error {
	if !slices.ContainsFunc(changes, isTrace) {
		return f.apply(ctx, changes)
	}
	if err := f.apply(ctx, slices.DeleteFunc(slices.Clone(changes), isTrace)); err != nil {
		return err
	}
	return errno.Wrap("nftables: trace", f.trace(changes))
}

func (f *Filter) apply(ctx context.Context, changes netstate.Changes) error {
	if f.options.Transient && f.present == nil {
		err := f.attemptWithoutRead(changes)
		adds := slices.ContainsFunc(changes, func(c netstate.Change) bool { return c.Verb == netstate.Add })
		switch {
		case adds && errors.Is(err, unix.ENOENT):
			// The table is missing. Do not re-create it here: the new table would hold only the rules being added now,
			// and lack all earlier rules.
			return cnm.E("nftables", cnm.NotFound, fmt.Errorf("table %q: is not as it was made; repair it", f.options.Table))
		case err == nil || (!retryable(err) && !errors.Is(err, unix.EMSGSIZE)):
			return errno.Wrap("nftables", err)
		}
	}
	var err error
	for range attempts {
		if ctx.Err() != nil {
			return cnm.E("nftables", cnm.Timeout, ctx.Err())
		}
		if f.present == nil {
			if err := f.load(); err != nil {
				return err
			}
		}
		if err = f.attempt(changes); err == nil || !retryable(err) {
			break
		}
		// The cached state may be stale, so read the tables again.
		f.present = nil
	}
	return errno.Wrap("nftables", err)
}

// retryable reports whether a failed batch may succeed if it is rebuilt from the tables' current contents.
func retryable(err error) bool {
	for _, number := range []unix.Errno{unix.ENOENT, unix.EEXIST, unix.EBUSY, unix.EINTR, unix.EAGAIN, unix.ENOBUFS} {
		if errors.Is(err, number) {
			return true
		}
	}
	return false
}

// attemptWithoutRead applies changes without first reading the tables, which is the slowest step and grows with their size.
// The kernel rejects the batch if a table, or an element to be deleted, is missing.
func (f *Filter) attemptWithoutRead(changes netstate.Changes) error {
	var gone, come []entry
	for _, c := range changes {
		e := entry{c.Owner, c.Object.(netstate.Intent)}
		if c.Verb == netstate.Add {
			come = append(come, e)
		} else {
			gone = append(gone, e)
		}
	}
	if err := f.widenUnseen(gone, come); err != nil {
		return err
	}
	return f.flushElements(gone, come)
}

func (f *Filter) attempt(changes netstate.Changes) error {
	var gone, come []entry
	for _, c := range changes {
		e := entry{c.Owner, c.Object.(netstate.Intent)}
		switch present := f.present[e]; {
		case c.Verb == netstate.Add && !present:
			come = append(come, e)
		case c.Verb == netstate.Remove && present:
			gone = append(gone, e)
		}
	}
	return f.commit(gone, come)
}

// commit sends the changes in one batch, or in several steps if they are too large.
func (f *Filter) commit(gone, come []entry) error {
	if err := f.commitBatch(gone, come); !errors.Is(err, unix.EMSGSIZE) {
		return err
	}
	return f.commitInSteps(gone, come)
}

// commitBatch sends one batch and updates the cached state.
func (f *Filter) commitBatch(gone, come []entry) error {
	if len(gone)+len(come) == 0 {
		return nil
	}
	if err := f.probeFor(come); err != nil {
		return err
	}
	causes := f.hooks.causesAfter(gone, come)
	n := f.needsWith(causes)
	if err := f.send(len(f.present)+len(come) == len(gone), gone, come, n); err != nil {
		return err
	}
	f.hooks = hooks{causes, f.selections(n)}
	for _, e := range gone {
		delete(f.present, e)
	}
	for _, e := range come {
		f.present[e] = true
	}
	f.filled, f.remnant, f.broken = f.filledAfter(gone, come), false, nil
	if f.changed != nil {
		for _, e := range slices.Concat(gone, come) {
			f.changed[e] = true
		}
	}
	return nil
}

// filledAfter returns how many firewall rules each optional table will hold after a change. The "gone" parameter lists
// the rules that the change removes, and "come" the rules that it adds.
func (f *Filter) filledAfter(gone, come []entry) map[*nftables.Table]int {
	out := make(map[*nftables.Table]int)
	for _, l := range f.layouts {
		if l.only != nil {
			out[l.table] = f.filled[l.table] + l.count(come) - l.count(gone)
		}
	}
	return out
}

// count returns how many of the given firewall rules belong in this table. l.only, which selects the table's rules,
// must not be nil.
func (l layout) count(entries []entry) (count int) {
	for _, e := range entries {
		if l.only(e.intent) {
			count++
		}
	}
	return count
}

// send builds and sends one batch of firewall changes. The "gone" parameter lists the rules to remove, and "come" the
// rules to add. The bit set n selects which optional static rules to install. If "empty" is true, no rule remains after
// the change, and send deletes the tables.
func (f *Filter) send(empty bool, gone, come []entry, n needs) error {
	left := f.filledAfter(gone, come)
	for _, l := range f.layouts {
		there, wanted := len(f.present) > 0, !empty
		if l.only == nil && f.broken[l.table.Name] {
			if there = empty; there {
				f.conn.AddTable(l.table) // create the missing table, so that deleting it cannot fail
			}
		}
		if l.only != nil {
			there, wanted = f.filled[l.table] > 0, left[l.table] > 0
			if f.remnant && !wanted {
				f.conn.AddTable(l.table) // add the table first, so that deleting it cannot fail
				there = true
			}
			if !wanted { // deleting the table deletes its elements
				gone = slices.DeleteFunc(slices.Clone(gone), func(e entry) bool { return l.only(e.intent) })
			}
		}
		switch {
		case there && !wanted:
			f.conn.DelTable(l.table)
		case !there && wanted:
			l.makeFor(f.conn, f.sets, n)
		case wanted:
			for id, c := range l.conditional {
				c.reselect(f.conn, l.table, f.hooks.installed[id], c.selectFor(n))
			}
		}
	}
	if empty {
		return f.conn.Flush()
	}
	return f.flushElements(gone, come)
}

// flushElements queues the element changes and sends the batch.
func (f *Filter) flushElements(gone, come []entry) error {
	err := errors.Join(f.queue(gone, f.conn.SetDeleteElements, false), f.retire(gone), f.queue(come, f.conn.SetAddElements, true))
	if err != nil { // flush even after an error, or the nftables library would keep the queued messages
		return errors.Join(err, f.conn.Flush())
	}
	return f.conn.Flush()
}

func (f *Filter) queue(entries []entry, do func(*nftables.Set, []nftables.SetElement) error, commented bool) error {
	var order []string
	bySet := make(map[string][]nftables.SetElement)
	for _, e := range entries {
		elements, err := elementsOf(e.intent)
		if err != nil {
			return err
		}
		comment := ""
		if commented {
			if comment = e.comment(); len(comment) > maxComment {
				return cnm.E("", cnm.Invalid, fmt.Errorf("comment %q: is longer than %d bytes", comment, maxComment))
			}
		}
		for _, rendered := range elements {
			if bySet[rendered.set] == nil {
				order = append(order, rendered.set)
			}
			bySet[rendered.set] = append(bySet[rendered.set], rendered.items(comment)...)
		}
	}
	for _, name := range order {
		if err := do(f.sets[name], bySet[name]); err != nil {
			return err
		}
	}
	return nil
}

// Obstacles lists other programs' forward chains whose policy is drop. They can block container traffic whatever our
// table says, because a packet must be accepted by every chain.
func (f *Filter) Obstacles(context.Context) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	chains, err := f.conn.ListChains()
	if err != nil {
		return nil, errno.Wrap("nftables: list chains", err)
	}
	families := map[nftables.TableFamily]string{
		nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet",
	}
	has := func(table *nftables.Table, name string) bool {
		return slices.ContainsFunc(chains, func(c *nftables.Chain) bool {
			return c.Table.Family == table.Family && c.Table.Name == table.Name && strings.HasPrefix(c.Name, name)
		})
	}
	var out []string
	for _, c := range chains {
		if c.Name == "FORWARD" && has(c.Table, "DOCKER-USER") && !has(c.Table, "ufw") {
			continue // Docker's drop policy; our firewall adds accept rules before it
		}
		family, ours := families[c.Table.Family], c.Table.Name == f.options.Table
		forwards := c.Hooknum != nil && *c.Hooknum == *nftables.ChainHookForward
		if family != "" && !ours && forwards && c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
			out = append(out, fmt.Sprintf("chain %q of table \"%s %s\"", c.Name, family, c.Table.Name))
		}
	}
	return out, nil
}

// Delete removes the tables. It is not an error if they do not exist.
func (f *Filter) Delete(context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.present = nil
	for _, l := range f.layouts {
		f.conn.AddTable(l.table)
		f.conn.DelTable(l.table)
	}
	if f.options.Tables != FilterTable {
		f.deleteHold()
	}
	return errno.Wrap("nftables: delete tables", f.conn.Flush())
}
