// Package nlsocket provides a netlink socket for packages that encode their own messages. It supports batched requests,
// dumps and multicast subscriptions.
//
// On systems other than Linux it is empty.
package nlsocket
