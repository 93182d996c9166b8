package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// clientScript runs in a container with CAP_NET_ADMIN. Its arguments are the families, and how many seconds to wait for what may be
// forbidden. Its first packet is one of these.
const clientScript = `echo first >/dev/udp/203.0.113.1/9
export PATH=/usr/bin:/usr/sbin HOME=$(TMPDIR=/var/lib /usr/bin/mktemp -d); cd $HOME
try() { what=$1; shift; if "$@" >"log $what" 2>&1; then echo "$what: yes"; else echo "$what: no ($(tail -n 1 "log $what"))"; fi; }
install() (
	mkdir -p apt$1/etc/apt/{apt.conf,preferences}.d apt$1/var/{lib/apt/lists,cache/apt/archives}/partial; cd apt$1; : >status
	echo "deb [trusted=yes] http://files.example.org:8080/ ./" >etc/apt/sources.list
	echo "Dir \"$PWD\"; Dir::State::status \"$PWD/status\"; Acquire::ForceIPv$1 true; APT::Sandbox::User root;" >conf
	export APT_CONFIG=$PWD/conf
	apt-get update && apt-get download hello && grep hello hello_1_all.deb
)
for family in $1; do
	try "allowed curl $family" curl -$family -fsS -m 30 http://files.example.org:8080/file
	try "allowed git $family" git clone -$family http://files.example.org:8080/repo.git clone$family
	try "allowed apt $family" install $family
	address=203.0.113.1 url=203.0.113.1
	[ $family = 4 ] || address=2001:db8:1::1 url=[2001:db8:1::1]
	try "other name $family" curl -$family -fsS -m $2 http://other.example.net:8080/file &
	try "other address $family" curl -fsS -m $2 http://$url:8080/file &
	try "other port $family" timeout $2 bash -c "exec 3<>/dev/tcp/files.example.org/80" &
	try "other resolver $family" dig +tries=1 +time=$2 @$address files.example.org &
	wait
done
try "allowed tampering" sh -c 'nft flush ruleset && ip link add own type bridge && ip address add 10.250.0.1/32 dev own'
try "other address after tampering" curl -fsS -m $2 http://203.0.113.1:8080/file
`

// TestEgressOfRealPrograms runs curl, git and apt in containers of dnet, Docker and podman, before and after a reboot. Containers that
// no policy selects show that all the servers can be reached.
func TestEgressOfRealPrograms(t *testing.T) {
	l, must := runtimeLab(t)
	defer func() { must(l.close()) }()
	must(l.open(runtimeHosts()))
	firsts, err := l.serveFiles(t)
	must(err)
	for _, n := range []model.Network{{Name: "app", Host: 1, Overlay: true, IPv6: true}, {Name: "ci1", Host: 1, IPv6: true}, {Name: "ci2", Host: 2, IPv6: true}} {
		must(l.step(0, n))
		must(l.step(0, model.Policy{Name: "build", Network: n.Name, Host: n.Host, App: "build", Egress: true, Allow: []model.Destination{{To: model.Wildcard, Ports: "8080"}}}))
	}
	run := func(app string) {
		for _, h := range l.hosts {
			for _, network := range []string{"app", fmt.Sprint("ci", h.number)} {
				for _, runtime := range []model.Runtime{model.NoRuntime, h.Runtime} {
					must(h.runClient(t, runtime, network, app))
				}
			}
		}
	}
	run("build")
	must(l.step(0, model.Reboot{PowerLoss: true}))
	run("build")
	leaked := firsts.Load()
	run("free")
	if leaked != 0 || firsts.Load() == 0 {
		t.Errorf("first packets: %d of selected containers have arrived, and %d of others", leaked, firsts.Load()-leaked)
	}
	must(together(l.hosts, (*host).checkHealth))
	must(l.host(1).checkDockerGaps(firsts))
}

// checkDockerGaps wants doctor to name the Docker containers that escape their policy, and no other. It also has one send from
// another address, to a port that is allowed.
func (h *host) checkDockerGaps(firsts *atomic.Int64) error {
	if err := h.dnet("policy", "create", "nine.app", "--egress", "--for", "app=build", "--allow", "203.0.113.1:9/udp"); err != nil {
		return err
	}
	for name, flags := range map[string]string{"right": "--cap-add NET_ADMIN", "elsewhere": "--dns 192.0.2.254", "twice": ""} {
		if _, err := h.engine(fmt.Sprintf("docker run -d --name %s --network app --label app=build --cgroup-parent /%s/%s %s busybox /busybox sleep 1000", name, h.lab.cgroup(), h, flags)); err != nil {
			return err
		}
	}
	if _, err := h.engine("docker network connect bridge twice"); err != nil {
		return err
	}
	err := h.lab.await("doctor names the gaps", func(ctx context.Context) error {
		findings, err := h.api.Doctor(ctx)
		said := fmt.Sprint(slices.DeleteFunc(findings, func(f httpapi.Finding) bool { return f.Check != "egress-policies" }))
		if !regexp.MustCompile(`"elsewhere"[^}]*DNS queries`).MatchString(said) || !regexp.MustCompile(`"twice"[^}]*cannot be filtered`).MatchString(said) || strings.Contains(said, `"right"`) {
			return errors.Join(errors.New(said), err)
		}
		return nil
	})
	pid, pidErr := h.engine(`pid=$(docker inspect --format '{{.State.Pid}}' right); own=$(nsenter -t $pid -n ip route get 203.0.113.1 | sed -n 's/.* src \([^ ]*\).*/\1/p')
		nsenter -t $pid -n ip address add ${own%.*}.200/32 dev lo; echo $pid ${own%.*}.200 $own`)
	if err = errors.Join(err, pidErr); err != nil {
		return err
	}
	before, words := firsts.Load(), strings.Fields(pid)
	for _, source := range words[1:] {
		err = errors.Join(err, kerneltest.Do(h.path("/proc/"+words[0]+"/ns/net"), func() error {
			conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(source)}, &net.UDPAddr{IP: outsideAddress(model.Office, false).AsSlice(), Port: 9})
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte("hello"))
			return errors.Join(err, conn.Close())
		}))
	}
	return errors.Join(err, h.lab.await("only the datagram from its own address arrives", func(context.Context) error {
		time.Sleep(silence)
		if firsts.Load() != before+1 {
			return fmt.Errorf("%d have", firsts.Load()-before)
		}
		return nil
	}))
}

// serveFiles starts the router's servers, and returns the count of datagrams to port 9.
func (l *lab) serveFiles(t *testing.T) (*atomic.Int64, error) {
	files, firsts := testhost.Repositories(t), new(atomic.Int64)
	return firsts, l.inRouter(func() error {
		streams, streamErr := net.Listen("tcp", ":8080")
		packets, packetErr := net.ListenPacket("udp", ":9")
		if err := errors.Join(streamErr, packetErr); err != nil {
			return err
		}
		t.Cleanup(func() { _, _ = streams.Close(), packets.Close() })
		go func() { _ = http.Serve(streams, files) }()
		go func() {
			for _, _, err := packets.ReadFrom(make([]byte, 8)); err == nil; _, _, err = packets.ReadFrom(make([]byte, 8)) {
				firsts.Add(1)
			}
		}()
		return nil
	})
}

// runClient runs clientScript with the host's programs, and compares what it says with the policy.
func (h *host) runClient(t *testing.T, runtime model.Runtime, network, app string) error {
	if err := os.WriteFile(filepath.Join(h.dir(), "client.sh"), []byte(clientScript), 0o600); err != nil {
		return err
	}
	families, wait := "4 6", 2
	if runtime == model.Docker && network == "app" { // Docker's gateway bridge has no IPv6
		families = "4"
	}
	if app == "free" {
		wait = 30
	}
	start := fmt.Sprintf("%s/dnet run --network %s --label app=%s --", h.programs(), network, app)
	if runtime != model.NoRuntime {
		start = fmt.Sprintf(`{ $engine network inspect %[1]s || $engine network create %[2]s %[1]s; } >/dev/null
			$engine run --rm --network %[1]s --label app=%[3]s --cgroup-parent /%[4]s/%[5]s --cap-add NET_ADMIN --cap-add NET_RAW -v /var/lib/client.sh:/var/lib/client.sh:ro \
				-v /usr:/usr:ro -v /usr/bin:/bin:ro -v /usr/lib:/lib:ro -v /usr/lib64:/lib64:ro busybox`, network, h.networkFlags(network), app, h.lab.cgroup(), h)
	}
	said, err := h.engine(fmt.Sprintf("%s /usr/bin/env -i /usr/bin/bash /var/lib/client.sh '%s' %d", start, families, wait))
	results := regexp.MustCompile(`(?m)^(allowed|other) .*?: (yes|no)`).FindAllStringSubmatch(said, -1)
	right := len(results) == 7*len(strings.Fields(families))+2
	for _, result := range results {
		right = right && (result[2] == "yes") == (result[1] == "allowed" || app == "free")
	}
	t.Logf("%s, runtime %q, network %s, app=%s: %d checks", h, runtime, network, app, len(results))
	if !right {
		t.Errorf("it says\n%s", said)
	}
	return err
}

// runtimeLab returns a lab for runtimeHosts, and a function that fails the test with their warnings.
func runtimeLab(t *testing.T) (l *lab, must func(error)) {
	t.Helper()
	kerneltest.NeedLong(t)
	l = &lab{options: newOptions(t), ctx: t.Context()}
	l.programs, l.podman, l.probes = binaries.Dir(t, "dnet-netavark"), kerneltest.Conda(t, "podman"), 0
	testhost.Reserve(t, len(runtimeHosts()))
	return l, func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s\n%s%s%v", l.state(), l.host(1).warnings(), l.host(2).warnings(), err)
		}
	}
}

// runtimeHosts are one with Docker and one with podman.
func runtimeHosts() []model.Host {
	return []model.Host{{Upstream: true, Runtime: model.Docker, BridgeNetfilter: true, IPTables: true}, {Upstream: true, Runtime: model.Podman}}
}
