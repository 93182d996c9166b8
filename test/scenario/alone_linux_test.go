package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// restarting is how many containers with a restart policy a host has: more than the spare addresses of an empty host.
const restarting = 6

// All hosts lose power, and one boots alone, twice. Its runtime brings back all containers with a restart policy, which reach each
// other by name and by a VIP. When all hosts are back, the other runtime's containers reach them too.
func TestOneHostBootsAlone(t *testing.T) {
	kerneltest.NeedLong(t)
	l := &lab{options: newOptions(t), ctx: t.Context()}
	l.programs, l.podman = binaries.Dir(t, "dnet-netavark"), kerneltest.Conda(t, "podman")
	testhost.Reserve(t, 3)
	must := func(steps ...func() error) {
		t.Helper()
		if err := inOrder(steps...); err != nil {
			t.Log(l.state())
			for _, h := range l.hosts {
				t.Log(h.warnings())
			}
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { must(l.close) })
	must(func() error { return l.open([]model.Host{{Runtime: model.Docker}, {Runtime: model.Podman}, {}}) })
	must(func() error { return l.step(0, secretNet) })
	docker, podman := l.host(1), l.host(2)
	for _, h := range []*host{docker, podman} {
		must(h.createRestarting, func() error { return h.reachesAllOf(h) })
	}
	for _, h := range []*host{docker, docker, podman, podman} {
		must(func() error { return together(l.hosts, (*host).powerOff) }, h.boot, h.applyRestartPolicy)
		must(func() error { return h.reachesAllOf(h) }, h.hasNoQuorum)
	}
	must(docker.boot, l.host(3).boot, l.awaitQuorum)
	must(func() error { return docker.reachesAllOf(podman) }, func() error { return podman.reachesAllOf(docker) })
}

// createRestarting starts backends of a service with the host's name. Each serves its own name.
func (h *host) createRestarting() error {
	network := "--driver dnet"
	if h.Runtime == model.Docker {
		network += " --ipam-driver null --opt network=shop"
	}
	_, err := h.engine(fmt.Sprintf(`$engine network create %[1]s shop
		for i in $(seq %[2]d); do
			$engine run --detach --restart always --name %[3]s-$i --hostname %[3]s-$i --network shop --label dnet.service=%[3]s \
				--cgroup-parent /%[4]s/%[3]s busybox /busybox httpd -f -h /etc
		done`, network, restarting, h, h.lab.cgroup()))
	return err
}

// applyRestartPolicy does what podman-restart.service does at boot. Docker needs no help.
func (h *host) applyRestartPolicy() (err error) {
	if h.Runtime == model.Podman {
		_, err = h.engine("podman start --all --filter restart-policy=always")
	}
	return err
}

// reachesAllOf waits until the host's first container gets an answer from each container of a host, by its name and by their VIP.
func (h *host) reachesAllOf(other *host) error {
	var want []string
	for i := range restarting {
		want = append(want, fmt.Sprint(other, "-", i+1))
	}
	for _, names := range [][]string{want, slices.Repeat([]string{other.String()}, 10*restarting)} {
		err := h.lab.await(fmt.Sprint(h, " reaches the containers of ", other, " at ", names[0]), func(context.Context) error {
			out, err := h.engine(fmt.Sprintf(`$engine exec %s-1 /busybox sh -ec 'for name in %s; do /busybox timeout 5 /busybox wget -q -O - http://$name/hostname; echo; done'`,
				h, strings.Join(names, " ")))
			if got := slices.Compact(slices.Sorted(slices.Values(strings.Fields(out)))); err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("%q answer", got)
			}
			return err
		})
		if err != nil {
			listed, _ := h.engine("$engine ps --all; tail /var/lib/*.log")
			return fmt.Errorf("%w\n%s", err, listed)
		}
	}
	return nil
}

func (h *host) hasNoQuorum() error {
	all, err := h.api.Hosts(h.lab.ctx)
	if err == nil && !slices.ContainsFunc(all, func(one httpapi.Host) bool { return one.Status == httpapi.HostNoQuorum }) {
		err = errors.New("the host has quorum")
	}
	return err
}
