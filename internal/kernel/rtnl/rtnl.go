// Package rtnl creates and reads links, addresses, routes and neighbours over rtnetlink.
//
// A [Conn] is a socket in one namespace. It sends many requests in one datagram and reads all the replies, so that
// attaching a container costs only a few system calls. Requests are values built by the functions of this package.
package rtnl

import "hash/crc32"

// Protocol marks addresses, routes and neighbours as ours, in IFA_PROTO,
// rtm_protocol and NDA_PROTOCOL. The kernel leaves numbers above 4 to user space
// (include/uapi/linux/rtnetlink.h); this one is not in iproute2's rt_protos.
const Protocol = 108

// Group is the interface group of the links that we create (IFLA_GROUP). Unlike the alias, it is set in the request
// that creates the link, so a link is recognisable as ours even if the process died before writing the alias.
const Group = 108

// GroupOf returns the interface group for one instance's links: a hash of its name, with [Group] as the lowest byte.
// The chance that two instances get the same group is one in eight million.
func GroupOf(instance string) uint32 {
	return Group | crc32.ChecksumIEEE([]byte(instance))>>9<<8
}
