package kernel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// Apply implements Host. It batches consecutive changes to one namespace into one netlink datagram. The kernel keeps
// processing a datagram after a request fails, so changes after the failed one may have been applied. Rolling back the
// whole list undoes those too.
func (h *host) Apply(ctx context.Context, changes netstate.Changes) error {
	if err := h.validate(changes); err != nil {
		return err
	}
	if err := h.firewall.connections.waitForForgetting(ctx, changes); err != nil {
		return cnm.E("apply", cnm.Timeout, err)
	}
	if err := h.guardBefore(changes); err != nil {
		return err
	}
	a := &applier{h: h, ctx: ctx, all: changes, known: make(map[netstate.Peer]rtnl.Link)}
	defer a.leave()
	defer h.flowCache.invalidate()
	if slices.ContainsFunc(changes, changesSubnets) {
		defer h.keepPrecedence(ctx)
	}
	for len(changes) > 0 {
		n := runLength(changes)
		if err := a.apply(changes[:n]); err != nil {
			// Send the steps that are still queued. They precede the failed change, so their error takes priority.
			return cmp.Or(a.flush(), err)
		}
		if changes[0].Namespace == "" { // at once, because a later stage may wait for a container
			h.flowCache.invalidate()
		}
		changes = changes[n:]
	}
	return a.flush()
}

// applier holds the state of one Apply call.
type applier struct {
	h   *host
	ctx context.Context
	// space is the namespace that the queued steps apply to. It is nil at first.
	space *openNamespace
	// steps are the netlink requests queued for the next datagram.
	steps []step
	// marksOnly is true if the queued netlink requests only finish setting up new links, by setting their attributes or
	// their alias (our ownership mark). Sysctls may then be written without sending those requests first.
	marksOnly bool
	// known caches links by namespace and name, as they will be once the queued steps have run.
	known map[netstate.Peer]rtnl.Link
	// all is the full list of changes passed to Apply.
	all netstate.Changes
	// deleted holds the names of the host links that this Apply deletes. It is filled on first use.
	deleted map[string]bool
	// blocks holds each link's shared tc blocks, by link index. It is filled on first use.
	blocks map[int]rtnl.Blocks
}

// step is a netlink request and the change that it implements.
type step struct {
	change  netstate.Change
	request rtnl.Request
	// tolerate, if set, reports whether an error can be ignored because the change is already in effect.
	tolerate func(error) bool
	// feature is the optional kernel feature that the request needs, if any.
	feature Feature
	// explain, if it is set, turns the kernel's error into one that an operator
	// understands.
	explain func(error) error
}

// stage says how a change is applied: by writing a sysctl, by a firewall transaction, by rtnetlink and so on.
type stage int

const (
	stageSysctl  stage = iota // writes a sysctl file
	stageFilter               // changes the firewall atomically
	stageDelete               // deletes links and waits for that
	stageChannel              // changes IPsec SAs and policies
	stageTable                // writes a netstate.Table
	stagePacket               // everything else, as batched rtnetlink requests
)

func stageOf(c netstate.Change) stage {
	switch c.Object.(type) {
	case netstate.Sysctl:
		return stageSysctl
	case netstate.Intent:
		return stageFilter
	case netstate.SAPair:
		return stageChannel
	case netstate.Table:
		return stageTable
	case netstate.Link:
		if c.Verb == netstate.Delete {
			return stageDelete
		}
	}
	return stagePacket
}

// runLength returns the number of leading changes that share the first one's namespace and stage.
func runLength(changes netstate.Changes) int {
	n := 1
	for n < len(changes) && changes[n].Namespace == changes[0].Namespace && stageOf(changes[n]) == stageOf(changes[0]) {
		n++
	}
	return n
}

// apply applies a run of changes that share a namespace and stage.
func (a *applier) apply(run netstate.Changes) error {
	switch stageOf(run[0]) {
	case stageSysctl:
		return a.writeSysctls(run)
	case stageTable:
		return a.tables(run)
	case stageFilter:
		if err := a.flush(); err != nil {
			return err
		}
		return a.filter(run)
	}
	if err := a.enter(run[0].Namespace); err != nil {
		// If the namespace is gone, there is nothing left to delete in it.
		comes := slices.IndexFunc(run, func(c netstate.Change) bool {
			return c.Verb != netstate.Delete && c.Verb != netstate.Remove
		})
		if comes < 0 && errors.Is(err, cnm.NotFound) {
			return nil
		}
		return changeError(run[max(comes, 0)], err)
	}
	if stageOf(run[0]) == stagePacket {
		return a.applyPackets(run)
	}
	if err := a.flush(); err != nil {
		return err
	}
	if stageOf(run[0]) == stageChannel {
		return a.channels(run)
	}
	return a.deleteLinks(run)
}

// enter switches to the named namespace, after flushing the steps queued for the previous one.
func (a *applier) enter(name string) error {
	if a.space != nil && a.space.name == name {
		return nil
	}
	if err := a.flush(); err != nil {
		return err
	}
	a.leave()
	s, err := a.h.space(name)
	if err != nil {
		return err
	}
	a.space = s
	return nil
}

func (a *applier) leave() {
	if a.space != nil {
		a.space.release()
		a.space = nil
	}
}

// add queues a step, to be sent with the next batch of netlink requests.
func (a *applier) add(s step, isMark bool) {
	a.marksOnly = isMark && (a.marksOnly || len(a.steps) == 0)
	a.steps = append(a.steps, s)
}

// flush sends the queued netlink requests and returns the first error. It ignores an error if the request's "tolerate"
// function accepts it.
func (a *applier) flush() error {
	steps := a.steps
	a.steps, a.marksOnly = nil, false
	for packet := range slices.Chunk(steps, rtnl.MaxRequests) {
		requests := make([]rtnl.Request, len(packet))
		for i, s := range packet {
			requests[i] = s.request
		}
		errs, err := a.space.conn.ExecuteAll(a.ctx, requests...)
		if err != nil {
			return changeError(packet[0].change, err)
		}
		for i, err := range errs {
			switch {
			case err == nil, packet[i].tolerate != nil && packet[i].tolerate(err):
				continue
			case packet[i].feature != "" && unknown(err):
				err = Absent(packet[i].feature)
			case packet[i].explain != nil:
				err = packet[i].explain(err)
			}
			return changeError(packet[i].change, err)
		}
	}
	return nil
}

func (a *applier) writeSysctls(run netstate.Changes) error {
	if !a.marksOnly {
		if err := a.flush(); err != nil {
			return err
		}
	}
	s, err := a.h.space(run[0].Namespace)
	if err != nil {
		return changeError(run[0], err)
	}
	defer s.release()
	for _, c := range run {
		if err := a.ctx.Err(); err != nil {
			return changeError(c, cnm.E("", cnm.Timeout, err))
		}
		setting := c.Object.(netstate.Sysctl)
		if before, err := a.wasThere(s, setting.Made); err != nil || before {
			if err != nil {
				return changeError(c, err)
			}
			continue
		}
		err := a.h.writeSysctl(a.ctx, s, setting)
		missing := errors.Is(err, cnm.NotFound)
		if missing && !setting.Optional && strings.HasPrefix(setting.Key, "net/ipv6/") && !s.hasIPv6() {
			err = cnm.E("", cnm.Unsupported, choiceError{errors.New("this kernel has no IPv6, or was started with ipv6.disable=1; create the network without IPv6")})
		}
		if err != nil && (!setting.Optional || !missing) {
			return changeError(c, err)
		}
	}
	return nil
}

// wasThere reports whether the named link already exists and belongs to another program. We use such a link instead of
// creating our own. wasThere returns false for an empty name.
func (a *applier) wasThere(s *openNamespace, name string) (bool, error) {
	if name == "" {
		return false, nil
	}
	link, known := a.known[netstate.Peer{Namespace: s.name, Name: name}]
	if !known {
		found, err := s.links(a.ctx, []string{name})
		if err != nil {
			return false, err
		}
		if link, known = found[name]; known {
			a.known[netstate.Peer{Namespace: s.name, Name: name}] = link
		}
	}
	_, ours := a.h.owner(link)
	return known && !ours, nil
}

// hasIPv6 reports whether the namespace supports IPv6, by reading a namespace-wide IPv6 sysctl. A per-link sysctl would
// not do, because it is also missing when its link is gone.
func (s *openNamespace) hasIPv6() bool {
	_, err := s.sysctls.Read("net/ipv6/conf/all/forwarding")
	return !errors.Is(err, cnm.NotFound)
}

// writeSysctl writes a sysctl. It logs setting.Warning, if there is one, when the write changes the value. Such
// warnings are for sysctls that affect more than our own links.
func (h *host) writeSysctl(ctx context.Context, s *openNamespace, setting netstate.Sysctl) error {
	if setting.Warning == "" {
		write := func() error { return s.sysctls.Write(setting.Key, setting.Value) }
		if strings.HasSuffix(setting.Key, "/disable_ipv6") { // this write takes the kernel's RTNL lock
			return rtnl.InTurn(write)
		}
		return write()
	}
	if setting.Key == netstate.Forwarding4 || setting.Key == netstate.Forwarding6 {
		return h.firewall.enableForwarding(ctx, s, setting)
	}
	before, err := s.sysctls.Read(setting.Key)
	if err != nil || before == setting.Value {
		return err
	}
	// In a user namespace, do not warn that the sysctl was changed. All links there serve containers, so the sysctl
	// cannot affect other programs' links.
	if err := s.sysctls.Write(setting.Key, setting.Value); err != nil || process.InUserNamespace() {
		return err
	}
	h.log.Warn(setting.Warning, "sysctl", setting.Key, "before", before, "now", setting.Value)
	return nil
}

// filter applies a run of firewall changes atomically.
func (a *applier) filter(run netstate.Changes) error {
	if err := a.h.firewall.apply(a.ctx, run); err != nil {
		return changeError(run[0], blameOldKernel(err, Release()))
	}
	return nil
}

// blameOldKernel adds "need Linux 5.6" to err if a kernel older than 5.6 refused our firewall rules. The rules use
// ranges in concatenated nftables sets, which that version introduced. The version is checked only after a failure,
// because distributions backport the feature.
func blameOldKernel(err error, release string) error {
	if atLeast(release, "5.6") || (!errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EINVAL)) {
		return err
	}
	return cnm.E("", cnm.Unsupported, fmt.Errorf("the firewall rules need Linux 5.6 or later, and this is %s: %w", release, err))
}

// changeError wraps err with the change that caused it, unless err already names one. It also maps kernel errors to
// error kinds.
func changeError(c netstate.Change, err error) error {
	var named *applyError
	if errors.As(err, &named) {
		return err
	}
	var refused *rtnl.RequestError
	if errors.Is(err, unix.EXFULL) {
		err = cnm.E("", cnm.Exhausted, errors.New("the bridge is full: Linux allows 1023 ports; connect the container to another network"))
	} else if errors.As(err, &refused) {
		err = errno.Wrap("", err)
	}
	return cnm.E("apply", cnm.KindOf(err), &applyError{c, err})
}

// applyError is an error together with the change that caused it.
type applyError struct {
	change netstate.Change
	cause  error
}

// Error returns "change: cause".
func (e *applyError) Error() string { return fmt.Sprintf("%s: %s", e.change, e.cause) }

// Unwrap returns the cause.
func (e *applyError) Unwrap() error { return e.cause }

// gone reports whether the kernel's error says that the object of a request does not
// exist.
func gone(err error) bool {
	return errors.Is(err, unix.ENODEV) || errors.Is(err, unix.ESRCH) || errors.Is(err, unix.ENOENT) ||
		errors.Is(err, unix.EADDRNOTAVAIL)
}

// links looks up links by name. Links that do not exist are left out of the result.
func (s *openNamespace) links(ctx context.Context, names []string) (map[string]rtnl.Link, error) {
	out := make(map[string]rtnl.Link, len(names))
	if len(names) == 0 {
		return out, nil
	}
	found := make([]rtnl.Link, len(names))
	requests := make([]rtnl.Request, len(names))
	for i, name := range names {
		requests[i] = rtnl.GetLink(name, &found[i])
	}
	errs, err := s.conn.ExecuteAll(ctx, requests...)
	if err != nil {
		return nil, err
	}
	for i, err := range errs {
		switch {
		case err == nil && found[i].Index > 0:
			out[names[i]] = found[i]
		case err != nil && !gone(err):
			return nil, errno.Wrap("", err)
		}
	}
	return out, nil
}
