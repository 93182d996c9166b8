// Package iptables runs the programs iptables and ip6tables on Linux, and has the rules that published ports had in
// 2017. It is for programs that were written for the library of 2017 to 2021. A controller has a packet filter of its
// own, with other chains (docs/guides/firewall.md), and does not see what is done here.
//
// Functions without a receiver are those of 2017; they are for IPv4.
package iptables
