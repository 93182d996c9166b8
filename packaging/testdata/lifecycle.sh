# Installs, upgrades, removes and purges the package $1 in an overlay of this machine's root. Run it in new mount, network, UTS and
# PID namespaces. $2 is an empty directory.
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
	cp "$1" "$2/root/run/package.deb"
	cp "$0" "$2/root/run/lifecycle.sh"
	exec chroot "$2/root" sh /run/lifecycle.sh
fi
set -x
await() { for _ in $(seq 1200); do "$@" && return; sleep 0.1; done >/dev/null 2>&1; "$@"; }
absent() { for path; do [ ! -e "$path" ] && [ ! -L "$path" ] || return 1; done; }
ours() { readlink /proc/[0-9]*/exe 2>/dev/null | grep "$1"; }
same_links() { [ "$(ip -brief link | cut -d ' ' -f 1)" = "$links" ]; }
none() { ! "$@"; }
package() { dpkg --no-triggers --force-unsafe-io --path-include='*' "$@"; }

ip link set lo up
ip link add eth0 type veth peer name lan
ip address add 192.0.2.1/24 dev eth0
ip link set eth0 up
ip link set lan up
ip route add default via 192.0.2.254
links=$(ip -brief link | cut -d ' ' -f 1)
other=$(cksum /usr/bin/dnet 2>&1 || true) # docker.io's, on Debian 12
wants=/etc/systemd/system/multi-user.target.wants
mkdir -p $wants
ln -s /lib/systemd/system/libnetwork-dnet.service $wants # as earlier releases were enabled

package --install /run/package.deb
[ "$(dnet --version)" = "$(libnetwork-dnet --version)" ]
[ -e $wants/dnet.service ]
[ /lib/systemd/system/libnetwork-dnet.socket -ef /lib/systemd/system/dnet.socket ]

# This stands in for systemd.
mkdir -p /run/systemd/system
cat >/usr/bin/systemctl <<'END'
#!/bin/sh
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
rm -f /etc/docker/daemon.json
dnet setup docker --dns 10.99.0.1 # the plugin selects iptables
systemctl restart dnet.service
await dnet info
await test -S /run/docker/plugins/dnet.sock
dnet cluster init
dnet network create --driver overlay app
dnet setup containerd app
dnet service create --publish 8080:80 web.app
dnet policy create shut.app --from none
ip netns add pod
plugin=$(sed -n 's/.*"plugins": \[{//p' /etc/cni/net.d/dnet-app.conflist)
echo "{\"cniVersion\": \"0.4.0\", \"name\": \"app\", ${plugin%,}}" |
	CNI_COMMAND=ADD CNI_CONTAINERID=pod CNI_NETNS=/run/netns/pod CNI_IFNAME=eth0 CNI_PATH=/opt/cni/bin /opt/cni/bin/dnet-cni
dnet run --detach --network app --service web --name www -- sleep 1000

package --install /run/package.deb
await dnet inspect www
await none ours '^/usr/libexec/dnet/.*(deleted)'
await sh -c 'ip -brief link | grep ^wg-'

package --remove libnetwork-dnet
[ "$(cksum /usr/bin/dnet 2>&1)" = "$other" ]
[ -d /var/lib/libnetwork/cluster ]

package --purge libnetwork-dnet
await none ours dnet
await same_links
none sh -c '{ nft list tables; iptables-save; ip6tables-save; } | grep -e libnetwork -e LN-'
[ -z "$(ss -Hlntu)" ]
absent /etc/docker/daemon.json /etc/cni/net.d/dnet-app.conflist /opt/cni/bin/dnet-cni
absent /var/lib/libnetwork /run/libnetwork /etc/default/libnetwork.toml /usr/libexec/dnet /usr/libexec/dnet-purge $wants/dnet.service $wants/libnetwork-dnet.service
