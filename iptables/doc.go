// Package iptables runs iptables and ip6tables on Linux, and builds the legacy library's rules for published ports. It
// exists for compatibility with the legacy libnetwork API. A controller manages its own firewall rules in other chains
// (docs/guides/firewall.md), and is unaware of rules added here.
//
// The package-level functions are for IPv4.
package iptables
