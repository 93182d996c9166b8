// Package nlsocket is the netlink socket of the packages that encode their own messages: requests in batches, dumps, and
// subscriptions to multicast groups.
//
// On systems other than Linux it is empty.
package nlsocket
