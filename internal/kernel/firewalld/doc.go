// Package firewalld makes a running firewalld accept the packets that our own firewall accepts.
//
// A packet must be accepted by every table on a netfilter hook. firewalld rejects forwarded packets that none of its
// zones and policies allow, so our accept is not enough. This package therefore gives firewalld a zone for our bridges,
// and a policy for traffic forwarded to that zone from anywhere, both with the target ACCEPT. Our own table then
// decides alone.
//
// The zone and policy are in firewalld's permanent configuration, the only place where they can be created. The links
// are added at run time only, since they come and go with networks. firewalld forgets them when it restarts, so the
// client adds them again and then signals its user, which restores any rules that firewalld flushed.
//
// All calls use D-Bus (https://firewalld.org/documentation/man-pages/firewalld.dbus.html). On systems other than Linux
// the package is empty.
package firewalld
