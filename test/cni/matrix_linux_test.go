package cni

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var update = flag.Bool("update", false, "write the matrix of docs/runtimes/README.md")

// matrixRuntime is a column of the matrix.
type matrixRuntime struct {
	title string
	// prepare starts the runtime. connect gives it the network "app", and defines two shell functions: "start NAME FLAGS..." runs
	// $serve in a container with the alias "hello", and "inside NAME COMMAND..." runs a command there.
	prepare, connect, remove string
}

func matrixRuntimes(podman5 string) []matrixRuntime {
	prepare := func(title string) string {
		return participants[slices.IndexFunc(participants, func(p participant) bool { return p.title == title })].prepare
	}
	const conflist = `echo '{"cniVersion": "0.4.0", "name": "app", "plugins": [{"type": "dnet-cni", "driver": "overlay",
		"socket": "/run/libnetwork/dnet.sock", "aliases": ["hello"], "capabilities": {"aliases": true, "portMappings": true}}]}' >/etc/cni/net.d/app.conflist
	`
	const podman = `start() { name=$1; shift; podman run -d --name $name $network "$@" busybox sh -c "$serve"; }
		inside() { podman exec "$@"; }
	`
	const netavark = podmanCgroups + `
		mkdir $LAB/drivers; cp $LAB/bin/dnet-netavark $LAB/drivers/dnet
		export PATH=$PODMAN/bin:$PATH CONTAINERS_HELPER_BINARY_DIR=$PODMAN/lib/podman PODMAN_IGNORE_CGROUPSV1_WARNING=1
	`
	toNetavark := strings.NewReplacer(`network_backend="cni"`, "network_backend=\"netavark\"\nnetwork_config_dir=\"$LAB/networks\"\nnetavark_plugin_dirs=[\"$LAB/drivers\"]",
		`runtime="crun"`, "runtime=\"$PODMAN/bin/runc\"\nconmon_path=[\"$PODMAN/bin/conmon\"]")
	docker := prepare("Docker")
	if testhost.DockerUsesNFTables() {
		docker = strings.Replace(docker, "dockerd ", "sysctl -qw net.ipv4.ip_forward=1\ndockerd --firewall-backend nftables --bridge-accept-fwmark "+netstate.ServiceMarkText+" ", 1)
	}
	return []matrixRuntime{
		{"Docker", docker, `docker network create -d dnet --ipam-driver null -o network=app app
			start() { name=$1; shift; docker run -d --name $name --network app --network-alias hello --dns 172.17.0.1 "$@" busybox sh -c "$serve"; }
			inside() { docker exec "$@"; }`, `docker rm --force web api
			find /sys/fs/cgroup/*/libnetwork-runtimes /sys/fs/cgroup/libnetwork-runtimes -depth -type d -exec rmdir {} + 2>/dev/null || true`},
		{"podman, netavark", "PODMAN=" + podman5 + netavark + toNetavark.Replace(prepare("podman")), podman + `network="--network app:alias=hello"
			mkdir -p /run/podman; podman system service --time 0 unix:///run/podman/podman.sock &
			soon test -S /run/podman/podman.sock
			podman network create --driver dnet app`, "podman rm --force --time 0 web api"},
		{"podman, CNI", prepare("podman"), strings.Replace(conflist, `"aliases": [`, `"holdPorts": false, "aliases": [`, 1) + podman + `network="--network app --dns 127.0.0.11"`, "podman rm --force --time 0 web api"},
		{"containerd", prepare("containerd"), conflist + `echo nameserver 127.0.0.11 >/etc/cni/resolv.conf
			publish="" # ctr has no such flag
			inside() { ctr task exec --exec-id try "$@"; }
			start() {
				name=$1; shift
				ctr run --rm --cni --mount type=bind,src=/etc/cni/resolv.conf,dst=/etc/resolv.conf,options=rbind:ro "$@" docker.io/library/busybox:latest $name sh -c "$serve" &
				jobs="${jobs:-} $!"
				soon inside $name sh -c 'test -e index.html'
			}`, "for name in web api; do ctr task kill --signal KILL $name; done; wait $jobs || true"},
		{"nerdctl", prepare("nerdctl"), conflist + `inside() { nerdctl exec "$@"; }
			start() { name=$1; shift; nerdctl run -d --name $name --network app --dns 127.0.0.11 "$@" busybox sh -c "$serve"; }`, "nerdctl rm --force web api"},
	}
}

// matrixHost has a cluster of one host, and the container "probe". A check that does not pass within 30 s counts as "no".
const matrixHost = `
soon() { end=$(($(date +%s) + 30)); until "$@" >/dev/null 2>&1; do [ "$(date +%s)" -lt $end ] || return 1; sleep 0.2; done; }
no() { ! "$@"; }
says() { text=$1; shift; dnet "$@" 2>&1 | grep -q "$text"; }
probe() { dnet exec probe -- curl --fail --silent --max-time 3 "http://$1/"; }
published() { curl --fail --silent --max-time 3 "http://$ADDRESS:$1/"; }
closes() { soon probe web && dnet policy create shut.app --to "$1" --from none && soon no probe web; status=$?; dnet policy rm shut.app; return $status; }
publish="-p 8082:80 -p 8082:80/udp"
serve='echo hello >index.html; httpd -f'
dnet daemon --plugin dnet --dns 172.17.0.1 &
soon dnet version
dnet cluster init >/dev/null
dnet network create --driver overlay app
dnet service create --check tcp:80 --publish 8080:80 hello.app
dnet run -d --network app --service probes --name probe -- sh -c 'cd /srv; echo hello >index.html; exec busybox httpd -f'
`

const matrixContainers = `
start web --label role=front
start api $publish --label dnet.service=shop --label dnet.service.publish=8081:80 --label dnet.service.check=http:80/ok
`

// matrixChecks are the rows. They run in this order.
var matrixChecks = []struct{ title, script string }{
	{"Others resolve its name", "soon probe web"},
	{"It resolves others", "soon inside web wget -q -O - http://probe/"},
	{"Its name in `dnet ps`", "soon says '^web ' ps"},
	{"Client of a service", "soon inside web wget -q -O - http://probes/"},
	{"Backend of a checked, published service", "soon published 8080"},
	{"Published port by `-p`", `[ -n "$publish" ] && soon published 8082`},
	{"Policy by `name=`", "closes name=web"},
	{"Policy by its labels", "closes role=front"},
	{"Service and health check by labels", "soon says 'status 404' service inspect shop.app && no probe shop && inside api sh -c 'echo >ok' && soon probe shop"},
	{"Published port by label", "soon published 8081"},
	{"Its labels work, or `doctor` says which do not", "probe shop || says 'runtimes: .*labels' doctor"},
}

// TestMatrix runs the same checks with each runtime, and compares the results with its column of the table in the docs.
func TestMatrix(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	testhost.UseDocker(t)
	var page sync.Mutex
	for _, r := range matrixRuntimes(podmanDir(t)) {
		t.Run(r.title, func(t *testing.T) {
			if _, err := exec.LookPath("nerdctl"); err != nil && r.title == "nerdctl" {
				t.Skip(err)
			}
			t.Parallel()
			results := r.check(t)
			page.Lock()
			defer page.Unlock()
			wantColumn(t, r.title, results)
		})
	}
}

// check returns "yes" or "no" for each of matrixChecks.
func (r matrixRuntime) check(t *testing.T) (results []string) {
	h := &shell{participant: participant{title: r.title}}
	h.open(t)
	run(t, h.namespace, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "lan")
	run(t, h.namespace, "ip", "link", "set", "lan", "up")
	for _, script := range []string{"ADDRESS=192.0.2.1\n" + hostReady + r.prepare, matrixHost, r.connect + matrixContainers} {
		if h.do(script); t.Failed() {
			t.FailNow()
		}
	}
	for _, c := range matrixChecks {
		said := h.do(fmt.Sprintf("if { %s; } >/dev/null; then echo result: yes; else echo result: no; fi", c.script))
		results = append(results, strings.TrimPrefix(regexp.MustCompile(`result: \w+`).FindString(said), "result: "))
	}
	h.do(r.remove)
	return results
}

// wantColumn compares the results with a column of the table in the docs. With -update it writes them there.
func wantColumn(t *testing.T, title string, results []string) {
	t.Helper()
	const path = "../../docs/runtimes/README.md"
	page, err := os.ReadFile(path)
	written := string(regexp.MustCompile(`(?m)^\| Check \|.*\n(\|.*\n)+`).Find(page))
	rows := slices.Collect(strings.Lines(written))
	if len(rows) != 2+len(matrixChecks) || !strings.Contains(rows[0], "| "+title+" |") {
		t.Fatalf("%s needs a table with the column %q and a row for each check: %v", path, title, err)
	}
	column := slices.Index(strings.Split(rows[0], "|"), " "+title+" ")
	for i, c := range matrixChecks {
		cells := strings.Split(rows[2+i], "|")
		cells[1], cells[column] = " "+c.title+" ", " "+results[i]+" "
		rows[2+i] = strings.Join(cells, "|")
	}
	switch table := strings.Join(rows, ""); {
	case *update && !t.Failed():
		if err := os.WriteFile(path, []byte(strings.Replace(string(page), written, table, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	case written != table:
		t.Errorf("the results differ from %s (-update writes them):\n%s", path, table)
	}
}
