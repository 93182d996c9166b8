# Runs deb.sh or rpm.sh on the package $1, in an overlay of this machine's root. Start it in new mount, network, UTS and PID
# namespaces. $2 is an empty directory.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
if [ $# = 2 ]; then
	mount -t tmpfs tmpfs "$2"
	mkdir "$2/upper" "$2/work" "$2/root"
	mount -t overlay overlay -o "lowerdir=/,upperdir=$2/upper,workdir=$2/work" "$2/root"
	mount --rbind /dev "$2/root/dev"
	mount -t proc proc "$2/root/proc"
	mount -t sysfs sysfs "$2/root/sys"
	mount -t tmpfs -o mode=755 tmpfs "$2/root/run"
	format=${1##*.}
	cp "$1" "$2/root/run/package.$format"
	cp "$0" "${0%/*}/$format.sh" "$2/root/run"
	exec chroot "$2/root" sh /run/scratch.sh "/run/$format.sh"
fi
set -x
await() { for _ in $(seq 1200); do "$@" && return; sleep 0.1; done >/dev/null 2>&1; "$@"; }
absent() { for path; do [ ! -e "$path" ] && [ ! -L "$path" ] || return 1; done; }
ours() { readlink /proc/[0-9]*/exe 2>/dev/null | grep "$1"; }
same_links() { [ "$(ip -brief link | cut -d ' ' -f 1)" = "$links" ]; }
none() { ! "$@"; }

# boot installs a stand-in for systemd, which logs its calls.
boot() {
	mkdir -p /run/systemd/system
	cat >/usr/bin/systemctl <<'END'
#!/bin/sh
echo "$*" >>/run/systemctl.log
case "$*" in
*is-active*) test -e /run/dnetd.pid ;;
stop* | restart*)
	if pid=$(cat /run/dnetd.pid 2>/dev/null); then
		kill "$pid"
		while [ -e "/proc/$pid/exe" ]; do sleep 0.1; done
	fi
	[ "$1" = stop ] || /usr/libexec/dnet/dnetd --pidfile /run/dnetd.pid >&2 &
	;;
esac
END
	chmod +x /usr/bin/systemctl
}

ip link set lo up
ip link add eth0 type veth peer name lan
ip address add 192.0.2.1/24 dev eth0
ip link set eth0 up
ip link set lan up
ip route add default via 192.0.2.254
links=$(ip -brief link | cut -d ' ' -f 1)
wants=/etc/systemd/system/multi-user.target.wants
mkdir -p $wants
. "$1"
