package faults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// limit bounds the wait for a condition. It exceeds the 90 s for which a lost host cannot be removed.
	limit = 150 * time.Second
	// findingLimit bounds the wait for the effect of a fault.
	findingLimit = 45 * time.Second
	// programs is where a host has dnet's programs, and dataDir where its daemon keeps its state.
	programs, dataDir = "/usr/local/bin", "/var/lib/libnetwork"
)

// layout describes a site.
type layout struct {
	name  string
	hosts int
	// docker runs the containers with Docker instead of dnet run.
	docker bool
	// disk puts the last host's data directory on a disk of its own.
	disk bool
}

// site is a cluster on a LAN of its own. All sites have the overlay network "shop" with these containers:
//
//	client  on host 1
//	db      on host 2, behind a policy that admits only the client's TCP, and so no pings
//	www     on host 2, the backend of the service "web", which is published at port 8080
//	cache   on the last host
type site struct {
	layout
	// hosts[0] is the router, which is also the provider's firewall and the outside client. The others have their numbers.
	hosts []*host
	dir   string
}

// host is a machine of a site. Its /etc and /var/lib survive a reboot.
type host struct {
	testhost.Console
	site         *site
	number       int
	files        string
	cgroup       string
	disk         *testhost.Disk    // nil unless the layout gives it one
	machine      *testhost.Machine // nil while the host is off
	dnet, docker *testhost.Process
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// together calls a function for all items at once.
func together[T any](items []T, do func(T) error) error {
	errs := make([]error, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { errs[i] = do(item) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// open builds the site. Whether or not that succeeds, the caller must call close.
func (s *site) open(t *testing.T) {
	var err error
	s.dir, err = os.MkdirTemp("/run", s.name)
	check(t, err)
	for number := range s.layout.hosts + 1 {
		h := &host{site: s, number: number, files: filepath.Join(s.dir, fmt.Sprint(number))}
		h.Console = testhost.Console{Try: h.try, Limit: limit}
		s.hosts = append(s.hosts, h)
	}
	s.hosts[0].machine, err = testhost.Boot(`mount -t proc proc /proc; ip link set lo up
		sysctl -qe net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
		ip link add lan up address 02:00:00:00:00:fe type bridge; ip address add ` + testhost.Router + "/24 dev lan")
	check(t, err)
	for _, h := range s.hosts[1:] {
		h.install(t)
		h.powerOn(t)
	}
	first := s.hosts[1]
	join := joinLine(first.Run(t, "dnet cluster init"))
	for _, h := range s.hosts[2:] {
		h.Run(t, join)
	}
	first.Run(t, `dnet network create --driver overlay shop; dnet service create --publish 8080:80 web.shop
		dnet policy create db.shop --to app=db --from app=client --port 80; dnet cluster wait --timeout 2m`)
	for _, h := range s.hosts[1:] {
		if s.docker {
			h.Await(t, "docker version")
			h.Run(t, `mkdir -p /run/image/bin; cp "$(command -v busybox)" /run/image/bin; cp -r /var/lib/www /run/image
				tar -C /run/image -c . | docker import --change 'ENV PATH=/bin' - box
				docker network create -d dnet --ipam-driver null -o network=shop shop`)
		}
		h.startContainers(t)
	}
}

func joinLine(output string) string {
	return regexp.MustCompile(`dnet cluster join .*`).FindString(output)
}

func (s *site) close(t *testing.T) {
	for _, h := range s.hosts {
		if h.disk != nil {
			check(t, h.disk.Resume())
		}
		h.powerOff(t)
		if h.disk != nil {
			check(t, h.disk.Close())
		}
	}
	check(t, os.RemoveAll(s.dir))
}

// report logs the end of each daemon's log.
func (s *site) report(t *testing.T) {
	for _, h := range s.hosts[min(1, len(s.hosts)):] {
		log, _ := os.ReadFile(filepath.Join(h.files, "dnet.log")) // a host that never booted has none
		t.Logf("host%d:\n%s", h.number, log[max(0, len(log)-2000):])
	}
}

// install writes the host's files. The page is longer than a packet, so that it needs a path of the full width.
func (h *host) install(t *testing.T) {
	h.cgroup = fmt.Sprintf("libnetwork-faults-%d-%s-%d", os.Getpid(), h.site.name, h.number)
	check(t, os.MkdirAll(filepath.Join(h.files, "work"), 0o755))
	for path, content := range map[string]string{
		"etc/resolv.conf":        "nameserver " + testhost.Router + "\n",
		"etc/docker/daemon.json": fmt.Sprintf(`{"log-level": "warn", "exec-opts": ["native.cgroupdriver=cgroupfs"], "cgroup-parent": "/%s"}`, h.cgroup),
		"www/index.html":         strings.Repeat("hello\n", 1000),
	} {
		path = filepath.Join(h.files, path)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)))
	}
	if h.site.disk && h.number == h.site.layout.hosts {
		var err error
		h.disk, err = testhost.MountDisk(filepath.Join(h.files, filepath.Base(dataDir)))
		check(t, err)
	}
}

// powerOn boots the host with the sysctls of a stock kernel, and starts dnet before Docker.
func (h *host) powerOn(t *testing.T) {
	var err error
	h.machine, err = testhost.Boot(fmt.Sprintf(`mount -t proc proc /proc; echo host%d >/proc/sys/kernel/hostname
		mount --bind %s %s; mount --rbind %s /var/lib
		mount -t overlay -o lowerdir=/etc,upperdir=/var/lib/etc,workdir=/var/lib/work overlay /etc
		mount --rbind /sys/fs/cgroup /mnt; mount -t sysfs sysfs /sys; mount --move /mnt /sys/fs/cgroup; mount -t tmpfs tmpfs /opt
		ip link set lo up; sysctl -qe net.ipv4.ip_forward=0 net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
		mount -t tmpfs tmpfs /run`, h.number, binaries.Dir(t), programs, h.files))
	check(t, err)
	testhost.IP(t, "link", "add", fmt.Sprint("host", h.number), "netns", fmt.Sprint(h.site.hosts[0].machine.Process.Pid), "type", "veth",
		"peer", "name", "eth0", "address", fmt.Sprintf("02:00:00:00:00:%02x", h.number), "netns", fmt.Sprint(h.machine.Process.Pid))
	h.site.hosts[0].Run(t, fmt.Sprintf("ip link set host%d up master lan", h.number))
	h.Run(t, fmt.Sprintf("ip address add 192.0.2.%d/24 dev eth0; ip link set eth0 up; ip route add default via %s", h.number, testhost.Router))
	h.startDaemon(t, programs)
	if h.site.docker {
		h.docker, err = h.machine.StartDaemon("/run/dockerd.pid", "dockerd >>/var/lib/dockerd.log 2>&1")
		check(t, err)
	}
}

// powerOff unplugs the host first, so that its peers see no connection close.
func (h *host) powerOff(t *testing.T) {
	if h.machine == nil {
		return
	}
	if router := h.site.hosts[0]; h != router && router.machine != nil {
		router.Run(t, fmt.Sprintf("ip link delete host%d || true", h.number)) // a failed boot has no link
	}
	check(t, h.machine.PowerOff())
	h.machine = nil
	if h.docker != nil {
		check(t, testhost.RemoveCgroup(h.cgroup, kerneltest.Limit))
	}
}

// startDaemon starts the dnetd of a directory.
func (h *host) startDaemon(t *testing.T, dir string) {
	line := dir + "/dnetd"
	if h.site.docker {
		line = dir + "/dnetd --plugin dnet"
	}
	var err error
	h.dnet, err = h.machine.StartDaemon("/run/dnet.pid", line+" >>/var/lib/dnet.log 2>&1")
	check(t, err)
	h.Await(t, "dnet info")
}

func (h *host) stopDaemon(t *testing.T) { check(t, h.dnet.Stop(syscall.SIGTERM)) }

// startContainers starts the host's share of the site's containers.
func (h *host) startContainers(t *testing.T) {
	switch h.number {
	case 1:
		h.Run(t, h.server("client", "--label app=client"))
	case 2:
		h.Run(t, h.server("db", "--label app=db"))
		h.Run(t, h.server("www", map[bool]string{false: "--service web", true: "--label dnet.service=web"}[h.site.docker]))
	}
	if h.number == h.site.layout.hosts {
		h.Run(t, h.server("cache", ""))
	}
}

// server returns the command that starts a web server on the network shop.
func (h *host) server(name, flags string) string {
	if h.site.docker {
		return fmt.Sprintf("docker run -d --network shop --name %s %s box busybox httpd -f -h /www", name, flags)
	}
	return fmt.Sprintf("dnet run -d --network shop --name %s %s -- busybox httpd -f -h /var/lib/www", name, flags)
}

// try runs a shell script, and returns its standard output.
func (h *host) try(script string) (string, error) {
	var problem strings.Builder
	cmd := h.machine.Command("PATH=$PATH:/usr/sbin:/sbin\n" + script)
	cmd.Env, cmd.Stderr = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH")), &problem
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("host%d: %s: %w\n%s%s", h.number, script, err, out, &problem)
	}
	return strings.TrimSpace(string(out)), err
}

// shiftClock restarts the host's daemon and etcd member with a wall clock that is off by the given time. No namespace has a wall
// clock of its own, so the host runs copies of the programs, with another epoch in the code of time.Now.
func (h *host) shiftClock(t *testing.T, by time.Duration) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only the code for amd64 has the epoch as one constant")
	}
	epoch := -time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix() // time.Now counts seconds from that year
	right, wrong := binary.LittleEndian.AppendUint32(nil, uint32(epoch)), binary.LittleEndian.AppendUint32(nil, uint32(epoch+int64(by.Seconds())))
	h.Run(t, "rm -rf /opt/*; cp -s "+programs+"/* /opt; rm /opt/dnetd /opt/dnet-store")
	for _, name := range []string{"dnetd", "dnet-store"} {
		code, err := os.ReadFile(filepath.Join(binaries.Dir(t), name))
		check(t, err)
		if count := bytes.Count(code, right); count != 1 {
			t.Fatalf("%s has the epoch of time.Now %d times, want once", name, count)
		}
		check(t, os.WriteFile(h.machine.File("/opt/"+name), bytes.Replace(code, right, wrong, 1), 0o755))
	}
	h.stopDaemon(t)
	h.startDaemon(t, "/opt")
}
