# Installs, upgrades, tears down and erases the rpm. scratch.sh runs it.

# Debian's rpm database is empty, and does not know /bin/sh. Stop at a failed scriptlet, which rpm may only warn of.
package() {
	: >/run/systemctl.log
	rpm --dbpath /run/rpm --nodeps "$@" >/run/rpm.log 2>&1 || { cat /run/rpm.log; return 1; }
	none grep 'scriptlet failed' /run/rpm.log
}
called() { grep -q "^$1" /run/systemctl.log; }
boot

package --install /run/package.rpm
called daemon-reload
none called restart
rpm --dbpath /run/rpm --nodeps --verify libnetwork-dnet
ln -s /usr/lib/systemd/system/dnet.service $wants
systemctl restart dnet.service
await dnet network create app

# This runs the scriptlets of both versions, as an upgrade does.
package --reinstall /run/package.rpm
called 'restart dnet.service'
none called stop
await dnet network inspect app
none ours '^/usr/libexec/dnet/.*(deleted)'
[ -e $wants/dnet.service ]

systemctl stop dnet.service
none same_links
/usr/libexec/dnet/teardown
await same_links
absent /var/lib/libnetwork /run/libnetwork
systemctl restart dnet.service
await dnet info

package --erase libnetwork-dnet
called daemon-reload
none ours dnet
absent /usr/bin/dnet /usr/libexec/dnet /usr/share/doc/libnetwork-dnet $wants/dnet.service
[ -d /var/lib/libnetwork ]
