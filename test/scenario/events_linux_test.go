package scenario

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/test/scenario/model"
)

func (l *lab) event(step model.Step, before *model.World) error {
	l.note("# %T%+[1]v", step)
	switch s := step.(type) {
	case model.Restart:
		h := l.host(s.Host)
		return inOrder(func() error { return h.stop(s.Kill) }, h.start, l.awaitQuorum)
	case model.Reboot:
		return l.reboot(s)
	case model.Flush:
		h := l.host(s.Host)
		return inOrder(func() error { return shell(h.server.Machine, "nft flush ruleset") }, h.awaitRepair, h.dropForward, h.followAdvice)
	case model.Outage:
		return inOrder(func() error { return l.fail(l.host(s.Host), s.Fault) }, l.awaitQuorum)
	case model.Recover:
		return inOrder(func() error { return l.recover(l.host(before.Outage.Host), before.Outage.Fault) }, l.awaitQuorum)
	}
	return fmt.Errorf("unknown step %T", step)
}

func (l *lab) fail(h *host, fault model.Fault) error {
	switch fault {
	case model.Stopped:
		return h.stop(false)
	case model.PoweredOff:
		return h.powerOff()
	case model.DiskHangs:
		return h.disk.Hang(l.t)
	}
	return shell(l.router, fmt.Sprintf("nft 'table bridge partition { chain cut { type filter hook forward priority -200; iifname %s drop; oifname %[1]s drop; }; }'", h))
}

func (l *lab) recover(h *host, fault model.Fault) error {
	switch fault {
	case model.Stopped:
		return h.start()
	case model.PoweredOff:
		return l.boot(h)
	case model.DiskHangs:
		return h.disk.Resume()
	}
	return shell(l.router, "nft delete table bridge partition")
}

func (l *lab) reboot(r model.Reboot) error {
	hosts := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return r.Host != 0 && h.number != r.Host })
	if !r.PowerLoss {
		if err := together(hosts, (*host).shutDown); err != nil {
			return err
		}
	}
	for _, h := range hosts {
		if err := h.powerOff(); err != nil {
			return err
		}
	}
	return l.boot(hosts...)
}

// boot starts hosts, and then their containers as a restart policy would.
func (l *lab) boot(hosts ...*host) error {
	if err := inOrder(func() error { return together(hosts, (*host).boot) }, l.awaitQuorum); err != nil {
		return err
	}
	for _, c := range l.world.Containers {
		if !slices.Contains(hosts, l.host(c.Host)) {
			continue
		}
		if err := l.startContainer(c); err != nil {
			return err
		}
	}
	return nil
}

// awaitRepair waits until the kernel matches the records, without asking for a repair.
func (h *host) awaitRepair() error {
	return h.lab.await(h.String()+" matches its records", func(ctx context.Context) error {
		report, err := h.api.Repair(ctx, client.RepairOptions{DryRun: true})
		if err == nil && len(report.Differences)+len(report.Errors) > 0 {
			err = fmt.Errorf("%+v", report)
		}
		return err
	})
}
