# Installs, upgrades, removes and purges the deb. scratch.sh runs it.
package() { dpkg --no-triggers --force-unsafe-io --path-include='*' "$@"; }

other=$(cksum /usr/bin/dnet 2>&1 || true) # docker.io's, on Debian 12
socket=/etc/systemd/system/sockets.target.wants/dnet.socket

package --install /run/package.deb
[ -e $wants/dnet.service ]
[ -e $socket ]

# An upgrade enables only what was enabled, also by the names of earlier releases.
rm $wants/dnet.service $socket
ln -s /lib/systemd/system/libnetwork-dnet.service $wants
package --install /run/package.deb
absent $socket
[ "$(dnet --version)" = "$(libnetwork-dnet --version)" ]
[ -e $wants/dnet.service ]
[ /lib/systemd/system/libnetwork-dnet.socket -ef /lib/systemd/system/dnet.socket ]

boot
echo >>/usr/libexec/dnet/dnet-wireguard # the upgrade below must bring another program, or the running one stays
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

grep -q 10.99.0.1 /etc/docker/daemon.json
package --remove libnetwork-dnet
absent /etc/docker/daemon.json
[ "$(cksum /usr/bin/dnet 2>&1)" = "$other" ]
[ -d /var/lib/libnetwork/cluster ]

# A purge keeps the record of where a project's data is, and names the rules and the group of "dnet cluster add".
state=/var/lib/dnet-compose/projects/shop
mkdir -p $state/state $state/deleted/1 $state/replaced/1 $state/pinned/1
echo '{}' >$state/state/record
groupadd --force --system dnet
iptables -A INPUT -s 192.0.2.2 -p tcp --dport 2386:2388 -j ACCEPT
package --purge libnetwork-dnet 2>/run/purge || { cat /run/purge; false; }
grep -q '/var/lib/dnet-compose stays' /run/purge
[ -s $state/state/record ]
absent $state/deleted $state/replaced $state/pinned
sed -n 's/^  //p' /run/purge | grep -e '^iptables ' -e '^groupdel ' | sh -e
none getent group dnet
none sh -c 'iptables -S INPUT | grep 2386'
await none ours dnet
await same_links
none sh -c '{ nft list tables; iptables-save; ip6tables-save; } | grep -e libnetwork -e LN-'
[ -z "$(ss -Hlntu)" ]
absent /etc/docker/daemon.json /etc/cni/net.d/dnet-app.conflist /opt/cni/bin/dnet-cni
absent /var/lib/libnetwork /run/libnetwork /etc/default/libnetwork.toml /usr/libexec/dnet /usr/libexec/dnet-purge $wants/dnet.service $wants/libnetwork-dnet.service
