package twin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// limit bounds the wait for a condition.
const limit = 90 * time.Second

// host is a machine with Docker. Its /etc and /var/lib survive a power cut.
type host struct {
	testhost.Console
	name, address string
	disk, cgroup  string
	// programs is the directory of dnet, and empty on a host without it.
	programs string

	// These are nil while the host is off.
	machine       *testhost.Machine
	dockerd, dnet *testhost.Process
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, try func() error) {
	t.Helper()
	check(t, testhost.Await(limit, what, try))
}

// newHost prepares the disk of a host.
func newHost(t *testing.T, number int, programs string) *host {
	t.Helper()
	h := &host{name: fmt.Sprint("host", number), address: fmt.Sprint("192.0.2.", number), programs: programs}
	h.Console = testhost.Console{Try: h.try, Limit: limit}
	h.disk, h.cgroup = filepath.Join("/run", h.name), fmt.Sprintf("libnetwork-twin-%d-%d", os.Getpid(), number)
	t.Cleanup(func() {
		if t.Failed() {
			h.report(t)
		}
		h.cutPower(t)
		check(t, os.RemoveAll(h.disk))
	})
	for _, directory := range []string{"etc/default", "etc/docker", "work", "projects"} {
		check(t, os.MkdirAll(filepath.Join(h.disk, directory), 0o755))
	}
	settings := `"log-level": "warn", "exec-opts": ["native.cgroupdriver=cgroupfs"]`
	if testhost.DockerUsesNFTables() {
		settings += `, "firewall-backend": "nftables"`
	}
	h.write(t, "etc/docker/daemon.json", fmt.Sprintf(`{%s, "cgroup-parent": "/%s"}`, settings, h.cgroup))
	if os.Getenv("LIBNETWORK_FLOW_CACHE") != "" {
		h.write(t, "etc/default/libnetwork.toml", "[daemon]\nflowcache = true\n")
	}
	h.write(t, "etc/resolv.conf", "nameserver "+testhost.Router+"\n")
	return h
}

// write creates a file on the disk.
func (h *host) write(t testing.TB, path, content string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(h.disk, path), []byte(content), 0o644))
}

// powerOn boots the host with the sysctls of a stock kernel, and starts dnet before Docker, as the units do.
func (h *host) powerOn(t testing.TB) {
	t.Helper()
	script := fmt.Sprintf(`mount -t proc proc /proc; echo %s >/proc/sys/kernel/hostname; mount --bind %s /var/lib
		mount -t overlay -o lowerdir=/etc,upperdir=/var/lib/etc,workdir=/var/lib/work overlay /etc
		mount --rbind /sys/fs/cgroup /mnt; mount -t sysfs sysfs /sys; mount --move /mnt /sys/fs/cgroup; mount -t tmpfs tmpfs /opt
		ip link set lo up; sysctl -qe net.ipv4.ip_forward=0 net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
		`, h.name, h.disk)
	if h.programs != "" {
		script += "mount --bind " + h.programs + " /usr/local/bin\n"
	}
	if testhost.DockerUsesNFTables() { // which leaves this to the operator
		script += "sysctl -q net.ipv4.ip_forward=1\n"
	}
	var err error
	h.machine, err = testhost.Boot(script + "mount -t tmpfs tmpfs /run")
	check(t, err)
	testhost.IP(t, "link", "add", h.name, "up", "master", "lan", "type", "veth", "peer", "name", "eth0", "address", "02:00:00:00:00:0"+h.name[len("host"):],
		"netns", fmt.Sprint(h.machine.Process.Pid))
	h.Run(t, "ip address add "+h.address+"/24 dev eth0; ip link set eth0 up; ip route add default via "+testhost.Router)
	if h.programs != "" {
		h.dnet, err = h.machine.StartDaemon("/run/dnet.pid", "/usr/local/bin/dnetd >>/var/lib/dnet.log 2>&1")
		check(t, err)
		h.Await(t, "/usr/local/bin/dnet version")
	}
	h.dockerd, err = h.machine.StartDaemon("/run/dockerd.pid", "dockerd >>/var/lib/dockerd.log 2>&1")
	check(t, err)
}

// shutDown stops Docker, and with it the containers, before dnet.
func (h *host) shutDown(t testing.TB) {
	t.Helper()
	check(t, h.dockerd.Stop(syscall.SIGTERM))
	if h.dnet != nil {
		check(t, h.dnet.Stop(syscall.SIGTERM))
	}
	h.cutPower(t)
}

// cutPower unplugs the host first, so that its peers see no connection close. Unlike a real power cut, it loses no writes.
func (h *host) cutPower(t testing.TB) {
	t.Helper()
	if h.machine == nil {
		return
	}
	testhost.Unplug(h.name)
	check(t, h.machine.PowerOff())
	h.machine, h.dockerd, h.dnet = nil, nil, nil
	check(t, testhost.RemoveCgroup(h.cgroup, kerneltest.Limit))
}

// try runs a shell script, and returns its standard output.
func (h *host) try(script string) (string, error) {
	var problem strings.Builder
	cmd := h.machine.Command(script)
	cmd.Stderr = &problem
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s: %w\n%s%s", h.name, script, err, out, &problem)
	}
	return strings.TrimSpace(string(out)), err
}

// report logs what helps to explain a failure.
func (h *host) report(t testing.TB) {
	if h.machine == nil {
		return
	}
	out, _ := h.try(`exec 2>&1; set +e; grep -v 'external DNS\|level=info' /var/lib/dockerd.log | tail -n 10; tail -n 30 /var/lib/dnet.log
		docker ps --all; /usr/local/bin/dnet ps; /usr/local/bin/dnet doctor
		for name in $(docker ps --all --format '{{.Names}}'); do echo "--- $name"; docker logs --tail 4 $name; done`)
	t.Logf("%s:\n%s", h.name, out)
}
