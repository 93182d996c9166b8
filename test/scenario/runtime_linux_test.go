package scenario

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// dockerBridge is the address of docker0, at which the daemon serves DNS.
const dockerBridge = "10.254.0.1"

const podmanSettings = `[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "%[1]s/bin/runc"
conmon_path = ["%[1]s/bin/conmon"]
helper_binaries_dir = ["%[1]s/lib/podman"]
[network]
network_backend = "netavark"
network_config_dir = "/var/lib/networks"
netavark_plugin_dirs = ["/var/lib/drivers"]
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
log_driver = "k8s-file"
`

// programs returns where the host finds ours.
func (h *host) programs() string {
	if h.Runtime != model.NoRuntime {
		return testhost.ProgramsDir
	}
	return cmp.Or(h.lab.outdated[h.number], h.lab.programs)
}

// cgroup is the parent of all the lab's containers.
func (l *lab) cgroup() string { return "libnetwork-" + filepath.Base(l.dir) }

// engine runs a script on the host in which $engine is the runtime's command.
func (h *host) engine(script string) (string, error) {
	prefix := "engine=" + string(h.Runtime) + "\n"
	if h.Runtime == model.Podman {
		prefix += fmt.Sprintf("export PATH='%s/bin':$PATH CONTAINERS_CONF=/var/lib/containers.conf PODMAN_IGNORE_CGROUPSV1_WARNING=1\n", h.lab.podman)
	}
	return h.server.Try(prefix + script)
}

// startRuntime starts the runtime's API after the daemon, as the units do, and imports an image.
func (h *host) startRuntime() error {
	if h.Runtime == model.NoRuntime {
		return nil
	}
	start := h.server.StartDocker
	if h.Runtime == model.Podman {
		start = h.startPodman
	}
	if err := start(); err != nil {
		return err
	}
	return h.lab.await(h.String()+" runs "+string(h.Runtime), func(context.Context) error {
		_, err := h.engine(`test -S /run/docker.sock -o -S /run/podman/podman.sock
			! test -S /run/podman/podman.sock || curl -sf --unix-socket /run/podman/podman.sock http://podman/containers/json >/dev/null
			$engine image inspect busybox >/dev/null || tar -cC "$(dirname "$(command -v busybox)")" busybox | $engine import - busybox`)
		return err
	})
}

func (h *host) startPodman() error {
	if err := h.server.Write("containers.conf", fmt.Sprintf(podmanSettings, h.lab.podman)); err != nil {
		return err
	}
	_, err := h.engine(`umount /sys/fs/cgroup/unified 2>/dev/null || true; mkdir -p /run/podman /var/lib/drivers
		ln -sf ` + testhost.ProgramsDir + `/dnet-netavark /var/lib/drivers/dnet
		podman system service --time 0 unix:///run/podman/podman.sock </dev/null >>/var/lib/podman.log 2>&1 &`)
	return err
}

// networkFlags are those by which the host's runtime joins a network.
func (h *host) networkFlags(name string) string {
	if h.Runtime == model.Docker {
		return fmt.Sprintf("--driver dnet --ipam-driver null --opt network=%s --internal=%t", name, h.lab.world.Network(name).Internal)
	}
	return "--driver dnet"
}

// runContainer creates a container by the host's runtime, or starts it again after a reboot.
func (l *lab) runContainer(c model.Container) error {
	h, e := l.host(c.Host), l.world.EndpointsOf(c.Name)[0]
	network, settings := h.networkFlags(e.Network), fmt.Sprintf("--hostname %s --label app=%s", c.Hostname(), e.App)
	if e.Service != "" {
		settings += " --label dnet.service=" + e.Service
	}
	if e.Alias() != "" {
		settings += " --network-alias " + e.Alias()
	}
	if c.Holder != "" {
		settings += " --network name=" + e.Network + ",driver-opt=holder=" + c.Holder
	} else {
		settings += " --network " + e.Network
	}
	l.note("%s$ %s run --detach --name %s %s busybox", h, c.Runtime, c.Name, settings)
	pid, err := h.engine(fmt.Sprintf(`{
			$engine network inspect %[2]s || $engine network create %[3]s %[2]s
			$engine container inspect %[1]s || $engine create --name %[1]s %[4]s --cgroup-parent /%[5]s/%[6]s busybox /busybox sleep 1000000
			$engine start %[1]s
		} >/dev/null
		$engine container inspect --format '{{.State.Pid}}' %[1]s`, c.Name, e.Network, network, settings, l.cgroup(), h))
	if err != nil {
		return err
	}
	if err := l.serveContainer(c, "/proc/"+pid+"/ns/net", "/proc/"+pid+"/root/etc/hosts", "/proc/"+pid+"/root/etc/resolv.conf"); err != nil {
		return err
	}
	return l.await(h.String()+" knows the name "+c.Name, func(ctx context.Context) error {
		sandbox, err := h.api.Sandbox(ctx, c.Name)
		if err == nil {
			l.containers[sandbox.ID] = c.Name
		}
		return err
	})
}

func (l *lab) removeContainer(c model.Container) error {
	h := l.host(c.Host)
	if c.Runtime == model.NoRuntime {
		return h.dnet("container", "rm", c.Name)
	}
	l.note("%s$ %s rm --force %s", h, c.Runtime, c.Name)
	_, err := h.engine(fmt.Sprintf("$engine kill %s; $engine rm --force %[1]s", c.Name))
	return err
}
