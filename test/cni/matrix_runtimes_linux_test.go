package cni

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// matrixRuntime is a column of the matrix.
type matrixRuntime struct {
	title string
	// short is true if the short form of the tests runs the column.
	short bool
	// prepare returns the commands that start the runtime. It skips the test if the runtime is not installed.
	prepare func(*testing.T) string
	// connect gives the runtime the network "app". It sets $cli, and redefines those of the verbs that the runtime spells otherwise.
	connect string
	limits  []limit
}

// verbs are what the rows do with a container, as Docker spells it. The first argument is the container's name. start also takes an
// alias and flags, and so does again, which starts a stopped container. known_as prints what dnet's commands call the container.
// takes has only flags, and age has no arguments.
const verbs = `
start() { name=$1 alias=$2; shift 2; $cli run -d --name $name $(network $name $alias) "$@" busybox sh -c "$serve" $name; }
network() { echo --network app --network-alias $2; }
again() { $cli start $1; }
inside() { $cli exec "$@"; }
short_id() { $cli container inspect --format '{{.ID}}' $1 | cut -c 1-12; }
known_as() { echo $1; }
age() { echo current; }
takes() { $cli run --help | grep -qw -e $1; }
check_health() { :; }
pause() { $cli pause $1; }
unpause() { $cli unpause $1; }
reload() { $cli kill --signal HUP $1; }
stop() { $cli stop -t 300 $1; }
disconnect() { $cli network disconnect app $1; }
remove() { $cli rm --force "$@"; }
clean_up() { remove $($cli ps --all --quiet); }
`

// cniNetwork gives each container a CNI configuration of its own for the network "app", because its alias is a key there.
const cniNetwork = `
configure() {
	mkdir -p /etc/cni/$1
	cat >/etc/cni/$1/$1.conflist <<-END
	{"cniVersion": "0.4.0", "name": "$1", "plugins": [{"type": "dnet-cni", "network": "app", "driver": "overlay", ${keys:-}
		"socket": "/run/libnetwork/dnet.sock", "aliases": ["$2"], "capabilities": {"aliases": true, "portMappings": true}}]}
	END
	ln -f /etc/cni/$1/$1.conflist /etc/cni/net.d
}
network() { configure $1 $2; echo --network $1 --dns 127.0.0.11; }
disconnect() { $cli network disconnect $1 $1; }
`

const connectDnet = `cli=dnet
start() { name=$1 alias=$2; shift 2; dnet run -d --name $name --network app --alias $alias "$@" -- busybox sh -c "$serve" $name; }
again() { start "$@"; }
inside() { name=$1; shift; dnet exec $name -- "$@"; }
short_id() { echo $1; }
takes() { dnet run --network none "$@" -- true; }
clean_up() { :; }
`

const connectDocker = `cli=docker
docker network create -d dnet --ipam-driver null -o com.docker.network.enable_ipv4=false -o network=app app
network() { echo --network app --network-alias $2 $dns; }
age() { [ -n "$dns" ] && echo old || echo current; }
clean_up() {
	remove $(docker ps --all --quiet)
	find /sys/fs/cgroup/*/libnetwork-runtimes /sys/fs/cgroup/libnetwork-runtimes -depth -type d -exec rmdir {} + 2>/dev/null || true
}
`

// connectPodman runs health checks by hand, since podman leaves their schedule to systemd.
const connectPodman = `cli=podman
check_health() { podman healthcheck run $1 || true; }
remove() { podman rm --force --time 0 "$@"; }
`

const connectNetavark = connectPodman + `
mkdir -p /run/podman
podman system service --time 0 unix:///run/podman/podman.sock &
until [ -S /run/podman/podman.sock ]; do sleep 0.1; done
podman network create --driver dnet app
`

const connectPodmanCNI = cniNetwork + connectPodman + `
keys='"holdPorts": false,'
known_as() { podman container inspect --format '{{.Id}}' $1; }
`

// connectCtr shows each container only its own CNI configuration, because ctr takes the first.
const connectCtr = cniNetwork + `cli=ctr
echo nameserver 127.0.0.11 >/etc/cni/resolv.conf
start() {
	name=$1; configure $1 $2; shift 2
	{
		unshare --mount sh -c 'mount --bind /etc/cni/$0 /etc/cni/net.d; exec "$@"' $name \
			ctr run --rm --cni --mount type=bind,src=/etc/cni/resolv.conf,dst=/etc/resolv.conf,options=rbind:ro "$@" \
			docker.io/library/busybox:latest $name sh -c "$serve" $name || true
		rm -r /etc/cni/$name
	} &
}
age() { ctr --version | grep -qE ' v?1\.6\.' && echo old || echo current; }
ended() { while [ -e /etc/cni/$1 ]; do sleep 0.1; done; }
again() { start "$@"; }
inside() { ctr task exec --exec-id try "$@"; }
short_id() { echo $1; }
pause() { ctr task pause $1; }
unpause() { ctr task resume $1; }
reload() { ctr task kill --signal HUP $1; }
stop() { ctr task kill $1; ended $1; }
remove() { for name; do ctr task kill --signal KILL $name; ended $name; done; }
clean_up() { remove $(ctr task ls --quiet); }
`

const connectNerdctl = cniNetwork + `cli=nerdctl
check_health() { nerdctl container healthcheck $1 || true; }
`

func matrixRuntimes() []matrixRuntime {
	return []matrixRuntime{
		{title: "dnet run", prepare: installed("dnet"), connect: connectDnet, limits: dnetLimits()},
		{title: "Docker", short: true, prepare: prepareDocker, connect: connectDocker, limits: dockerLimits()},
		{title: "podman, netavark", prepare: prepareNetavark, connect: connectNetavark, limits: []limit{podmanLimit()}},
		{title: "podman, CNI", prepare: installed("podman"), connect: connectPodmanCNI, limits: podmanCNILimits()},
		{title: "containerd", prepare: installed("containerd"), connect: connectCtr, limits: ctrLimits()},
		{title: "nerdctl", prepare: installed("nerdctl"), connect: connectNerdctl, limits: containerdLimits()},
	}
}

// installed prepares one of the participants with the programs in PATH.
func installed(title string) func(*testing.T) string {
	return func(t *testing.T) string {
		if _, err := exec.LookPath("nerdctl"); err != nil && title == "nerdctl" {
			t.Skip(err)
		}
		return participants[slices.IndexFunc(participants, func(p participant) bool { return p.title == title })].prepare
	}
}

// prepareDocker starts the Docker of $LIBNETWORK_DOCKER, or else the installed one. Before version 28, $dns is the flag that the
// daemon and each container need.
func prepareDocker(t *testing.T) string {
	prepare := installed("Docker")(t)
	if testhost.DockerUsesNFTables() {
		prepare = strings.Replace(prepare, "dockerd ", "sysctl -qw net.ipv4.ip_forward=1\ndockerd --firewall-backend nftables --bridge-accept-fwmark "+netstate.ServiceMarkText+" ", 1)
	}
	if directory := os.Getenv("LIBNETWORK_DOCKER"); directory != "" {
		prepare = "PATH=" + directory + ":$PATH" + prepare
	}
	return prepare + `[ "$(docker version --format '{{.Server.Version}}' | cut -d . -f 1)" -ge 28 ] || dns="--dns 172.17.0.1"`
}

func prepareNetavark(t *testing.T) string {
	const netavark = podmanCgroups + `
		mkdir $LAB/drivers; cp $LAB/bin/dnet-netavark $LAB/drivers/dnet
		export PATH=$PODMAN/bin:$PATH CONTAINERS_HELPER_BINARY_DIR=$PODMAN/lib/podman PODMAN_IGNORE_CGROUPSV1_WARNING=1
	`
	toNetavark := strings.NewReplacer(`network_backend="cni"`, "network_backend=\"netavark\"\nnetwork_config_dir=\"$LAB/networks\"\nnetavark_plugin_dirs=[\"$LAB/drivers\"]",
		`runtime="crun"`, "runtime=\"$PODMAN/bin/runc\"\nconmon_path=[\"$PODMAN/bin/conmon\"]")
	return "PODMAN=" + podmanDir(t) + netavark + toNetavark.Replace(installed("podman")(t))
}
