// Package nftevents reports changes to nf_tables, and which process made them. The nftables and iptables-nft backends
// use it to notice when another program changes their rules.
//
// On systems other than Linux it is empty.
package nftevents
