package cni

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// hostReady gives a host folders, processes and an address of its own, and programs and an image where users have them.
const hostReady = `
mount -t proc proc /proc
mkdir $LAB/bin $LAB/plugins
mount --bind $PROGRAMS $LAB/bin # out of /run, which gets a mount
mount --bind $PLUGINS $LAB/plugins
for folder in /run /var/lib /srv /opt /etc/cni; do mkdir -p $folder; mount -t tmpfs tmpfs $folder; done
mkdir -p /run/lock /opt/cni/bin /etc/cni/net.d
ln -s $LAB/plugins/* /usr/lib/cni/* /opt/cni/bin
PATH=$LAB/bin:$PATH:/usr/sbin:/sbin
ip address add $ADDRESS/24 dev eth0
ip link set eth0 up
ip route add default via 192.0.2.254
` + rootfs + image

// participant is a runtime of the page for users, with a container.
type participant struct {
	// title is that of its section on the page.
	title string
	// needs are programs; prepare starts what is not ours, and loads the image.
	needs   []string
	prepare string
	// container is what others call it, inside how the command begins that runs in it, and remove the one that
	// takes it away.
	container, inside, remove string
}

var participants = []participant{
	{"dnet", []string{"busybox"}, "", "db", "dnet exec db -- busybox", "dnet container rm --force db"},
	{"podman", []string{"podman", "crun"}, `
umount /sys/fs/cgroup/unified 2>/dev/null || true
cat >$LAB/containers.conf <<FILE
[engine]
cgroup_manager="cgroupfs"
events_logger="file"
runtime="crun"
[network]
network_backend="cni"
[containers]
default_ulimits=["nofile=1024:1024","nproc=4096:4096"]
log_driver="k8s-file"
pids_limit=0
FILE
export CONTAINERS_CONF=$LAB/containers.conf
podman load -q -i $LAB/image.tar
`, "cache", "podman exec cache", "podman rm --force --time 0 cache"},
	{"containerd", []string{"containerd", "ctr", "runc"}, `
containerd --log-level warn &
until ctr version >/dev/null 2>&1; do sleep 0.2; done
ctr images import $LAB/image.tar
`, "queue", "ctr task exec --exec-id try queue", `ctr task kill --signal KILL queue
wait $! || true`},
	{"Docker", []string{"dockerd", "docker", "runc"}, `
dockerd --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent /libnetwork-runtimes &
until docker version >/dev/null 2>&1; do sleep 0.2; done
docker load -q -i $LAB/image.tar
`, "web", "docker exec web", `docker rm --force web
docker network rm app
find /sys/fs/cgroup/*/libnetwork-runtimes /sys/fs/cgroup/libnetwork-runtimes -depth -type d -exec rmdir {} + 2>/dev/null || true`},
	{"nerdctl", []string{"containerd", "ctr", "runc", "nerdctl"}, `
containerd --log-level warn &
until ctr version >/dev/null 2>&1; do sleep 0.2; done
ctr images import $LAB/image.tar
`, "mail", "nerdctl exec mail", "nerdctl rm --force mail"},
}

// TestRuntimes has hosts with a runtime each in one cluster, by the commands of the page for users. The first packet of
// each container to each other one arrives, by name and by IPv4 and IPv6, and nobody on the wire reads what they send.
func TestRuntimes(t *testing.T) {
	kerneltest.RequireRoot(t)
	page := recipes(t)
	// Other tests run the commands on "app", which sorts before the gateway network.
	onShop := func(commands string) string { return regexp.MustCompile(`\bapp\b`).ReplaceAllString(commands, "shop") }
	for title, commands := range page {
		page[title] = onShop(commands)
	}
	if !testhost.UseDocker(t) { // the installed one may be older than 28
		const dns = " --dns 172.17.0.1"
		page["Docker"] = strings.NewReplacer("dnet daemon", "dnet daemon"+dns, "docker run", "docker run"+dns).Replace(page["Docker"])
	}
	segment := newSegment(t)
	var hosts []*shell
	var wires []*kerneltest.Tap
	var group sync.WaitGroup
	for _, p := range participants {
		t.Run(p.title, func(t *testing.T) {
			for _, name := range p.needs {
				if _, err := exec.LookPath(name); err != nil {
					t.Skipf("%v; make test installs what the tests need, and scripts/install-runtime builds nerdctl", err)
				}
			}
			hosts = append(hosts, &shell{participant: p})
		})
	}
	testhost.Reserve(t, len(hosts))
	for i, h := range hosts {
		h.open(t)
		h.plug(segment, i+1)
		wires = append(wires, kerneltest.NewTap(t, h.namespace, "eth0"))
		group.Go(func() { h.do(fmt.Sprintf("ADDRESS=192.0.2.%d\n", i+1) + hostReady + h.prepare) })
	}
	group.Wait()
	join := ""
	for i, h := range hosts {
		said := h.do(typed(page[h.title], join))
		if i == 0 {
			join = joinCommand.FindString(said)
		}
		if h.title == "Docker" { // its names are learned after its start
			for _, other := range hosts[:i] {
				other.do(fmt.Sprintf("until %s ping -c 1 -W 5 %s >/dev/null 2>&1; do sleep 0.2; done", other.inside, h.container))
			}
		}
		h.ask(pings, hosts[:i]...)
		for _, other := range hosts[:i] {
			other.ask(pings, h)
		}
	}
	for i, h := range hosts {
		h.ask(fetches, slices.Concat(hosts[:i], hosts[i+1:])...)
		line := regexp.MustCompile(`(?m)^` + h.inside + ` .*//(\w+)/$`).FindStringSubmatch(page["Try it"])
		if line == nil {
			t.Fatalf("the page has no command to try %s", h.title)
		}
		asked := slices.ContainsFunc(hosts, func(other *shell) bool { return other.container == line[1] })
		if asked && !strings.Contains(h.do(line[0]), greeting) {
			t.Errorf("%s: no container answers to %s", h.title, line[0])
		}
	}
	wantOneService(t, segment, hosts)
	for i, wire := range wires {
		if wire.Datagram(4787) == nil {
			t.Errorf("%s: nothing came that is encrypted", hosts[i].title)
		}
		if wire.Datagram(4788) != nil || wire.Saw(greeting) {
			t.Errorf("%s: what containers send came in clear", hosts[i].title)
		}
	}
	for _, h := range hosts {
		h.do(onShop(h.remove))
	}
	hosts[0].do("dnet service rm hello.shop && dnet network rm shop") // refused while a runtime has left something of a container
}

// wantOneService asks for the service that all containers are members of: from each container, and each host from outside. Docker resolves
// the name itself, to its own container.
func wantOneService(t *testing.T, segment string, hosts []*shell) {
	t.Helper()
	run(t, segment, "ip", "address", "add", "192.0.2.200/24", "dev", "segment")
	const times = 40
	for i, h := range hosts {
		inside := h.do(fmt.Sprintf("%s sh -c 'for i in $(seq %d); do wget -q -O - http://hello/; done'", h.inside, times))
		outside := ""
		for range times {
			if err := kerneltest.Do(segment, func() error {
				out, err := exec.Command("curl", "--silent", "--show-error", "--max-time", "5", fmt.Sprintf("http://192.0.2.%d:8080/", i+1)).CombinedOutput()
				outside += string(out)
				return err
			}); err != nil {
				t.Errorf("%s: %v", h.title, err)
			}
		}
		for _, other := range hosts {
			answer := greeting + " " + other.title
			if !strings.Contains(inside, answer) && (h.title != "Docker" || other == h) {
				t.Errorf("the service never says %q to %s", answer, h.container)
			}
			if !strings.Contains(outside, answer) {
				t.Errorf("the service never says %q at the host with %s", answer, h.title)
			}
		}
	}
}

// recipes collects the cluster example of each runtime's page, by participant.
func recipes(t *testing.T) map[string]string {
	t.Helper()
	const dir = "../../docs/runtimes/"
	overview, containerd := sections(t, dir+"README.md"), sections(t, dir+"containerd.md")
	all := map[string]string{
		"dnet":       overview["Example cluster"],
		"Try it":     overview["Try it"],
		"containerd": containerd["containerd"],
		"nerdctl":    containerd["nerdctl"],
		"podman":     sections(t, dir+"podman.md")["podman 4 with CNI"],
		"Docker":     sections(t, dir+"docker.md")["dnet-managed networks"],
	}
	for title, commands := range all {
		if commands == "" {
			t.Fatalf("the docs have no commands for %s", title)
		}
		switch title { // the pages expect an installed daemon
		case "Try it":
		case "Docker":
			all[title] = "dnet daemon --plugin dnet &\n" + commands
		default:
			all[title] = "dnet daemon &\n" + commands
		}
	}
	return all
}

// sections returns the commands of a page by the titles of its sections, those within another one with the commands of that.
func sections(t *testing.T, path string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]string)
	for _, section := range strings.Split(string(text), "\n## ")[1:] {
		common := ""
		for i, part := range strings.Split(section, "\n### ") {
			title, rest, _ := strings.Cut(part, "\n")
			out[title] = common
			for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(rest, -1) {
				out[title] += block[1]
			}
			if i == 0 {
				common = out[title]
			}
		}
	}
	return out
}

// typed returns commands of a page as a user types them: with the line that another host has printed, and the next one when
// what was started before is there.
func typed(commands, join string) string {
	const until = "$0\nuntil %s >/dev/null 2>&1; do sleep 0.2; done"
	commands = strings.ReplaceAll(commands, "dnet cluster join 192.0.2.1:2386 dnet-1-...", join)
	commands = regexp.MustCompile(`(?m)^dnet daemon .*$`).ReplaceAllString(commands, fmt.Sprintf(until, "dnet version"))
	commands = regexp.MustCompile(`(?m)^dnet run .*--name (\w+) .*&$`).ReplaceAllString(commands, fmt.Sprintf(until, "dnet endpoint inspect $1"))
	// ctr calls CNI between creating the task and starting it, and exec works before that.
	return regexp.MustCompile(`(?m)busybox:latest (\w+) .*&$`).ReplaceAllString(commands, fmt.Sprintf(until, "ctr task exec --exec-id try $1 sh -c 'test -e index.html'"))
}

// greeting is how each container answers by HTTP, and not received what is said of one that does not.
const (
	greeting    = "hello from"
	notReceived = "not received"
)

// What a container does with the others, $name, by IPv4 and IPv6, $family.
const (
	pings   = `ping -$family -c 1 -W 5 $name`
	fetches = `at=$(ping -$family -c 1 -W 5 $name | busybox sed -n "1s/.*(\(.*\)).*/\1/p"); [ $family = 4 ] || at="[$at]"; wget -q -O - http://$at/`
)

// joinCommand matches the command that "dnet cluster init" prints for other hosts.
var joinCommand = regexp.MustCompile(`(?m)^dnet cluster join \S+ dnet-1-\S+$`)

// newSegment returns a namespace with the bridge "segment", which is the hosts' LAN.
func newSegment(t testing.TB) string {
	t.Helper()
	segment := kerneltest.NewNamespace(t)
	run(t, segment, "ip", "link", "add", "segment", "up", "type", "bridge")
	return segment
}

// plug connects the host's eth0 to a numbered port of the segment.
func (h *shell) plug(segment string, number int) {
	h.t.Helper()
	port := fmt.Sprint("port", number)
	run(h.t, segment, "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", h.namespace)
	run(h.t, segment, "ip", "link", "set", port, "master", "segment", "up")
}

// shell is a host at which commands are typed.
type shell struct {
	participant
	t         testing.TB
	namespace string
	folder    string
	stdin     *os.File
	log       kerneltest.Log
	process   *testhost.Process
	parts     atomic.Int32
}

func (h *shell) open(t testing.TB) {
	t.Helper()
	h.t, h.namespace, h.folder = t, kerneltest.NewNamespace(t), t.TempDir()
	t.Cleanup(func() { // after the shell was killed
		_ = h.stdin.Close()
		text := h.log.String()
		if t.Failed() {
			t.Logf("%s:\n%s", h.title, text[max(0, len(text)-10000):])
		}
	})
	host := testhost.New(t, h.namespace)
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close() //nolint:errcheck // the shell has its own
	h.stdin = out
	c := exec.Command("sh", "-eu")
	c.Stdin, c.Stdout, c.Stderr = in, &h.log, &h.log
	c.Env = append(os.Environ(), "LAB="+h.folder, "PLUGINS="+filepath.Dir(program(t, buildPlugin)), "PROGRAMS="+filepath.Dir(program(t, buildDaemon)))
	// What it leaves running, and mounted, ends with it.
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS}
	h.process = host.Start(t, "shell", c)
}

// do runs commands, all of which must succeed, and returns what was written meanwhile.
func (h *shell) do(commands string) string {
	h.t.Helper()
	file, err := h.write(commands)
	if err != nil {
		h.t.Error(err)
		return ""
	}
	before, mark := len(h.log.String()), fmt.Sprintf("-- the end of %s --", filepath.Base(file))
	_, _ = fmt.Fprintf(h.stdin, ". %s </dev/null\necho '%s'\n", file, mark) // an error is seen below: the shell has ended
	for end := time.Now().Add(2 * kerneltest.Limit); time.Now().Before(end); time.Sleep(25 * time.Millisecond) {
		said, _, done := strings.Cut(h.log.String()[before:], mark)
		if !done && h.process.Running() {
			continue
		}
		if !done {
			h.t.Errorf("%s: one of these has failed, and the host has ended:\n%s", h.title, commands)
		}
		return said
	}
	h.t.Errorf("%s: waited in vain for the end of\n%s", h.title, commands)
	return ""
}

// write saves commands in a new file, and returns its path.
func (h *shell) write(commands string) (string, error) {
	file := filepath.Join(h.folder, fmt.Sprint("part", h.parts.Add(1)))
	return file, os.WriteFile(file, []byte(commands), 0o600)
}

// job is a list of commands that runs in the background of a shell. Its value is the path of their file.
type job string

// begin starts commands in a subshell, which has the shell's functions and variables. Unlike do, it may be called concurrently,
// and a failure leaves the host running.
func (h *shell) begin(commands string) (job, error) {
	file, err := h.write(commands)
	if err == nil {
		_, err = fmt.Fprintf(h.stdin, "{ set +e; (set -e; . %[1]s) >%[1]s.output 2>&1; echo $? >%[1]s.status; } </dev/null &\n", file)
	}
	return job(file), err
}

// errRunning is the result of a job that has not ended yet.
var errRunning = errors.New("still running")

// wait returns the job's output, and an error unless it succeeds within the limit.
func (j job) wait(limit time.Duration) (string, error) {
	read := func(suffix string) string {
		text, _ := os.ReadFile(string(j) + suffix) // missing until the shell has written it
		return strings.TrimSpace(string(text))
	}
	for range kerneltest.Poll(limit) {
		switch status := read(".status"); status {
		case "":
		case "0":
			return read(".output"), nil
		default:
			return read(".output"), fmt.Errorf("%s: status %s: %s", read(""), status, read(".output"))
		}
	}
	return "", fmt.Errorf("%s: %w: %s", read(""), errRunning, read(".output"))
}

// try runs commands as a job, and waits for it.
func (h *shell) try(commands string) (string, error) {
	j, err := h.begin(commands)
	if err != nil {
		return "", err
	}
	return j.wait(2 * kerneltest.Limit)
}

// ask has the host's container do something with each other one, once for each address family.
func (h *shell) ask(what string, others ...*shell) {
	h.t.Helper()
	if len(others) == 0 {
		return
	}
	var names []string
	for _, other := range others {
		names = append(names, other.container)
	}
	said := h.do(h.inside + " sh -c 'for name in " + strings.Join(names, " ") + "; do for family in 4 6; do { " + what + "; } || echo " + notReceived + " from $name by IPv$family; done; done'")
	for line := range strings.Lines(said) {
		if strings.Contains(line, notReceived) {
			h.t.Errorf("%s, container %s: %s", h.title, h.container, line)
		}
	}
}
