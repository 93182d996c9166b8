package cni

import (
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// podmanDir returns the directory of a podman with netavark: $LIBNETWORK_PODMAN, or else that of scripts/install-conda.
func podmanDir(t *testing.T) string {
	t.Helper()
	if directory := os.Getenv("LIBNETWORK_PODMAN"); directory != "" {
		return directory
	}
	return kerneltest.Conda(t, "podman")
}

// podmanCgroups gives podman 6 the cgroup v2 that it needs. On a machine with version 1, that has no controllers.
const podmanCgroups = `
case $($PODMAN/bin/podman --version) in
*" 5."*) ;;
*) [ -e /sys/fs/cgroup/cgroup.controllers ] || mount -t cgroup2 cgroup2 /sys/fs/cgroup ;;
esac
`

// podman5Ready makes $P a podman 5 or later whose driver dnet is our plugin.
const podman5Ready = podmanBegin + podmanCgroups + `
mkdir $LAB/drivers
cp $LAB/bin/dnet-netavark $LAB/drivers/dnet
cat >>$LAB/containers.conf <<FILE
network_backend="netavark"
netavark_plugin_dirs=["$LAB/drivers"]
FILE
export PATH=$PODMAN/bin:$PATH CONTAINERS_HELPER_BINARY_DIR=$PODMAN/lib/podman PODMAN_IGNORE_CGROUPSV1_WARNING=1
P="$P --runtime $PODMAN/bin/runc --conmon $PODMAN/bin/conmon"
run() { options=$1; shift; $P run $options --rootfs $LAB/bb:O "$@" 2>$LAB/said || { cat $LAB/said; false; }; }
want() { [ "$2" = "$3" ] || { echo "$1: got '$2', want '$3'"; cat $LAB/dnet.log; exit 1; }; }
ask() { for i in $(seq 50); do curl -s -m 2 http://127.0.0.1:8080/ && return; sleep 0.1; done; echo "no answer"; }
serve='mkdir -p /www; echo hello >/www/index.html; httpd -f -p 80 -h /www'
get() { echo "for i in 1 2 3 4 5 6 7 8 9; do wget -q -O - http://$1/ && exit; sleep 0.1; done"; }
`

const podman5Containers = ownRun + podman5Ready + `
$P network create --driver dnet app 2>$LAB/said && exit 1
grep -q 'start it with: systemctl start dnet.socket dnet.service, or without these units: dnet daemon' $LAB/said
` + hostDaemon + `
$P network create --driver dnet app
run "-d --name web --network app:alias=store -p 8080:80" sh -c "$serve"
want "published port" "$(ask)" hello
want "complaints about the port" "$($DNET doctor | grep -c 'published-ports')" 0
for name in web store; do want "name $name" "$(run "--rm --network app" sh -c "$(get $name)")" hello; done
want "name for a container of dnet" "$($DNET run --network app -- busybox sh -c "$(get web)")" hello
mkdir $LAB/www; echo ours >$LAB/www/index.html
$DNET run --network app --name db -- busybox httpd -f -p 80 -h $LAB/www &
want "name of a container of dnet" "$(run "--rm --network app" sh -c "$(get db)")" ours

$DNET service create shop.app
for name in one two; do
	run "-d --name $name --network app --network-alias shop" sh -c "mkdir -p /www; echo $name >/www/index.html; httpd -f -p 80 -h /www"
	want "page of $name" "$(run "--rm --network app" sh -c "$(get $name)")" $name
done
want "members of the service" "$($DNET service inspect --format '{{.Members}}' shop.app)" "[one two]"
asked='for i in $(seq 40); do wget -q -O - http://shop/; done | sort -u | xargs'
want "answers of the service" "$(run "--rm --network app" sh -c "$asked")" "one two"
$DNET service drain one.app
want "answers after a drain" "$(run "--rm --network app" sh -c "$asked")" two
$P rm -f -t 0 one two
$DNET service rm shop.app

$P network create --driver dnet --subnet 10.7.0.0/24 --subnet fd07::/64 --opt isolate=true --ipam-driver host-local two 2>$LAB/said
want "notes" "$(grep -c '^note: .* is ignored' $LAB/said)" 2
want "addresses" "$(run "--rm --network two --ip 10.7.0.9 --ip6 fd07::9 --mac-address 02:00:00:00:00:09" ip addr show dev eth0 |
	grep -cE 'inet 10.7.0.9/24|inet6 fd07::9/64|ether 02:00:00:00:00:09')" 3

$P network connect --ip 10.7.0.8 two web
want "second network" "$(run "--rm --network two" sh -c "$(get web)")" hello
$P network disconnect two web
want "name server" "$($P exec web cat /etc/resolv.conf)" "nameserver 127.0.0.11"
$P network connect two web
$P network disconnect app web
want "port by the second network" "$(ask)" hello
$P network connect app web
want "name server after all" "$($P exec web cat /etc/resolv.conf)" "nameserver 127.0.0.11"
$P restart -t 0 web
want "port after a restart" "$(ask)" hello

for i in 1 2 3 4; do run "-d --name at$i --network app --network two" sleep 1000 >/dev/null & jobs="${jobs:-} $!"; done
for job in $jobs; do wait $job; done
for i in 1 2 3 4; do $P exec at$i ip -o -4 addr >$LAB/at$i; done
$P rm -f -t 0 at1 at2 at3 at4
want "addresses of containers at once" "$(cat $LAB/at? | grep eth | awk '{print $4}' | sort -u | wc -l)" 8

# podman is killed after the plugin has connected a container. It never calls teardown, and leaves the namespace mounted.
printf '%s\n' '#!/bin/sh' "$LAB/bin/dnet-netavark"' "$@"' 'kill -9 0' >$LAB/drivers/dnet
setsid --wait $P run -d --name victim --network app -p 8081:80 --rootfs $LAB/bb:O sleep 1000 >/dev/null 2>&1 && exit 1
cp $LAB/bin/dnet-netavark $LAB/drivers/dnet
$P rm -f -t 0 victim
$DNET container rm --force victim
run "-d --name victim --network app -p 8081:80" sh -c "$serve"
want "addresses after a killed start" "$(run "--rm --network app" nslookup victim | grep -c '^Name:')" 1
$P rm -f -t 0 victim

$DNET network create --subnet 10.9.0.0/24 ours
$P network create --driver dnet --opt network=ours theirs
want "network of the daemon" "$(run "--rm --network theirs" ip -o -4 addr show dev eth0 | grep -c 10.9.0.2/24)" 1
$P rm -f -t 0 web
$P network rm app two theirs
$DNET container rm --force db
$DNET container ls
$DNET network rm app two ours
echo done
`

// TestPodman5: containers of podman 5 in networks of the daemon.
func TestPodman5(t *testing.T) {
	folder := podmanDir(t)
	m := client(t, "busybox", "curl")
	out := m.script(podman5Containers, "PODMAN="+folder, "DNET="+program(t, buildDaemon))
	if !strings.HasSuffix(out, "\ndone\n") {
		t.Error(out)
	}
}

const podman5Labels = ownRun + podman5Ready + hostDaemon + `
says() { text=$1; shift; $DNET "$@" 2>&1 | grep -q "$text"; }
closed() { ! curl -s -m 1 http://127.0.0.1:8080/; }
$P network create --driver dnet app
run "-d --name db --network app -p 8080:80 --label role=db --label dnet.service=shop --health-cmd=false --health-interval=disable" sh -c "$serve"
await curl -s -m 2 http://127.0.0.1:8080/
says 'does not report the labels of 1 ' policy create shut.app --to role=db --from none

mkdir -p /run/podman
$P system service --time 0 unix:///run/podman/podman.sock >$LAB/podman.log 2>&1 &
service=$!
await closed
await says '"role": "db"' inspect db
await says 'its runtime reports it as starting' service inspect shop.app
$P rename db main
await says '^main ' ps
$P rm -f -t 0 main
kill $service
await $DNET network rm app
echo done
`

// The daemon reads labels, health and names from podman's API, also if that comes after the container.
func TestPodman5Labels(t *testing.T) {
	folder := podmanDir(t)
	out := client(t, "busybox", "curl").script(podman5Labels, "PODMAN="+folder, "DNET="+program(t, buildDaemon))
	if !strings.HasSuffix(out, "\ndone\n") {
		t.Error(out)
	}
}
