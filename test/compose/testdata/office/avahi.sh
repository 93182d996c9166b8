set -e
printf '[server]\nuse-ipv6=no\nenable-dbus=no\n' >/etc/avahi.conf
grep -q avahi /etc/passwd || { echo avahi:x:100:100::/:/bin/false >>/etc/passwd; echo avahi:x:100: >>/etc/group; }
rm -rf /run/avahi-daemon
exec avahi-daemon --file /etc/avahi.conf --no-chroot --no-drop-root --no-rlimits
