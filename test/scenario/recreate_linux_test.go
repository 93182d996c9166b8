package scenario

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/scenario/model"
)

// recreate replaces a container of a runtime. While the old one stops, the other backends must answer all probes of its service.
func (l *lab) recreate(c model.Container) error {
	h, at := l.host(c.Host), [2]string{c.Name, l.world.EndpointsOf(c.Name)[0].Network}
	old := l.addresses[at]
	err := inOrder(
		func() error { return l.beginStop(c) },
		func() error { return l.checkAvoided(c) },
		func() error { return l.removeContainer(c) },
		func() error { return l.runContainer(c) },
		l.readAddresses,
	)
	if err == nil && !slices.Equal(l.addresses[at], old) {
		return fmt.Errorf("%s: %s has the addresses %v, and had %v", h, c.Name, l.addresses[at], old)
	}
	return err
}

// beginStop leaves a container as a graceful server is after its stop signal: running, with its port closed. For podman it runs
// the guide's stop hook.
func (l *lab) beginStop(c model.Container) (err error) {
	defer l.closeSockets(func(source model.Source) bool { return source.Container == c.Name })
	if c.Runtime == model.Podman {
		return l.host(c.Host).dnet("service", "disable", "--local", c.Name)
	}
	l.note("%s$ docker kill --signal TERM %s", l.host(c.Host), c.Name)
	_, err = l.host(c.Host).engine("docker kill --signal TERM " + c.Name) // the first process of a container ignores it
	return err
}

func (l *lab) checkAvoided(c model.Container) error {
	const inARow = 16
	var probes []model.Probe
	for p, e := range l.expected {
		if e.Must && len(e.May) > 1 && slices.Contains(e.May, c.Name) && !p.DNS() && !p.UDP && p.From.Container != c.Name {
			probes = append(probes, p)
		}
	}
	if len(probes) == 0 {
		return fmt.Errorf("no probe reaches %s and another backend", c.Name)
	}
	return allOf(l.sample(0, l.probes/4, probes, l.expected), func(p model.Probe) error {
		return l.converge(p, small, func(timeout time.Duration) (err error) {
			for i := 0; i < inARow && err == nil; i++ {
				err = l.send(l.route(p), l.ticket(func(string) {}), ticketSize, timeout)
			}
			return err
		})
	})
}

// TestWrittenUpdates recreates the backends of two runtimes, beside a second network and a policy, and again after a power cut.
func TestWrittenUpdates(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	o := newOptions(t)
	o.programs, o.podman = binaries.Dir(t, "dnet-netavark"), kerneltest.Conda(t, "podman")
	dual, docker, podman, lower := secretNet, backend("left", 1), backend("right", 2), backend("lower", 1)
	dual.IPv6, docker.Runtime, podman.Runtime = true, model.Docker, model.Podman
	held := backend("held", 1)
	held.Runtime, held.Holder = model.Docker, "shop-web"
	playWritten(t, []model.Host{{Runtime: model.Docker}, {Runtime: model.Podman}}, []model.Step{
		dual, model.Network{Name: "base", Host: 1, Overlay: true}, web, lower, docker, held, podman, model.Remove{Step: lower},
		model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office, "app=left", "app=right"}},
		model.Recreate{Container: "left"}, model.Recreate{Container: "right"}, model.Reboot{PowerLoss: true}, model.Recreate{Container: "left"},
		model.Recreate{Container: "held"},
	}, o)
}
