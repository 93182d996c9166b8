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

// Apply packs consecutive changes of one namespace into one datagram. The kernel
// carries out the rest of a datagram when it refuses a request in it, so some
// changes behind the one that failed may have been made; taking the whole list back
// takes these back too.
func (h *host) Apply(ctx context.Context, changes netstate.Changes) error {
	if err := h.validate(changes); err != nil {
		return err
	}
	if err := h.firewall.connections.waitForForgetting(ctx, changes); err != nil {
		return cnm.E("apply", cnm.Timeout, err)
	}
	a := &application{h: h, ctx: ctx, all: changes, known: make(map[netstate.Peer]rtnl.Link)}
	defer a.leave()
	if slices.ContainsFunc(changes, changesSubnets) {
		defer h.keepPrecedence(ctx)
	}
	for len(changes) > 0 {
		n := runLength(changes)
		if err := a.apply(changes[:n]); err != nil {
			// Changes that wait for their datagram come before the one that failed.
			return cmp.Or(a.flush(), err)
		}
		changes = changes[n:]
	}
	return a.flush()
}

// application is one list of changes being applied.
type application struct {
	h   *host
	ctx context.Context
	// space is the namespace of the steps; nil at first.
	space *space
	// steps wait for more, to share their datagram. With marksOnly they may wait
	// until sysctls are written: the marks of links that were just made.
	steps     []step
	marksOnly bool
	// known holds links by namespace and name, as they will be after the steps.
	known map[netstate.Peer]rtnl.Link
	// all is the whole list. The host links that it deletes, and the tc blocks of links, are read when they are needed.
	all     netstate.Changes
	deleted map[string]bool
	blocks  map[int]rtnl.Blocks
}

// step is a request with the change it is for.
type step struct {
	change  netstate.Change
	request rtnl.Request
	// tolerate reports whether a refusal means that the change is done already; nil for
	// none.
	tolerate func(error) bool
	// feature is what the kernel needs for the request; empty if every kernel has it.
	feature Feature
	// explain, if it is set, turns the kernel's error into one that an operator
	// understands.
	explain func(error) error
}

// stage is how a change is carried out.
type stage int

const (
	stageSysctl  stage = iota // a file is written
	stageFilter               // the packet filter changes, at once
	stageDelete               // links go, with a wait
	stageChannel              // what encrypts changes
	stageTable                // a table is written
	stagePacket               // all else, by rtnetlink
)

func stageOf(c netstate.Change) stage {
	switch c.Object.(type) {
	case netstate.Sysctl:
		return stageSysctl
	case netstate.Intent:
		return stageFilter
	case netstate.Channel:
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

// runLength returns how many changes from the first are of its namespace and stage.
func runLength(changes netstate.Changes) int {
	n := 1
	for n < len(changes) && changes[n].Namespace == changes[0].Namespace && stageOf(changes[n]) == stageOf(changes[0]) {
		n++
	}
	return n
}

// apply takes a run of changes of one namespace and stage.
func (a *application) apply(run netstate.Changes) error {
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
		// If the namespace is gone, so is all that was to be deleted in it.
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

// enter makes the namespace of that name the current one.
func (a *application) enter(name string) error {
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

func (a *application) leave() {
	if a.space != nil {
		a.space.release()
		a.space = nil
	}
}

// add queues a step for the next datagram.
func (a *application) add(s step, isMark bool) {
	a.marksOnly = isMark && (a.marksOnly || len(a.steps) == 0)
	a.steps = append(a.steps, s)
}

// flush takes the steps and reports the first that was refused.
func (a *application) flush() error {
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

func (a *application) writeSysctls(run netstate.Changes) error {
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

// wasThere reports whether a link was there before its owner adopted it. An empty name is no
// link.
func (a *application) wasThere(s *space, name string) (bool, error) {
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

// hasIPv6 reports whether there are settings of IPv6 at all. The settings of a link go
// with the link.
func (s *space) hasIPv6() bool {
	_, err := s.sysctls.Read("net/ipv6/conf/all/forwarding")
	return !errors.Is(err, cnm.NotFound)
}

// writeSysctl writes a setting, and logs a warning if it affects more than our own
// links.
func (h *host) writeSysctl(ctx context.Context, s *space, setting netstate.Sysctl) error {
	if setting.Warning == "" {
		write := func() error { return s.sysctls.Write(setting.Key, setting.Value) }
		if strings.HasSuffix(setting.Key, "/disable_ipv6") { // it needs the kernel's lock for links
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
	// In a user namespace all links are for containers, so there is nothing to warn of.
	if err := s.sysctls.Write(setting.Key, setting.Value); err != nil || process.InUserNamespace() {
		return err
	}
	h.log.Warn(setting.Warning, "sysctl", setting.Key, "before", before, "now", setting.Value)
	return nil
}

// filter changes the packet filter, all at once.
func (a *application) filter(run netstate.Changes) error {
	if err := a.h.firewall.apply(a.ctx, run); err != nil {
		return changeError(run[0], blameOldKernel(err, Release()))
	}
	return nil
}

// blameOldKernel explains why a kernel without ranges in concatenated sets refuses our rules. The version
// alone is no reason to fail, because distributions backport that feature.
func blameOldKernel(err error, release string) error {
	if atLeast(release, 5, 6) || !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EINVAL) {
		return err
	}
	return cnm.E("", cnm.Unsupported, fmt.Errorf("the firewall rules need Linux 5.6 or later, and this is %s: %w", release, err))
}

// changeError names the change, unless the error names one. Errors of the kernel get
// their kind here.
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

// applyError is the error of a change.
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

// links returns those of the names that exist.
func (s *space) links(ctx context.Context, names []string) (map[string]rtnl.Link, error) {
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
