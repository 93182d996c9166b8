// Package nftrules reads the firewall rules in the kernel, for all packages that judge other programs' rules.
//
// It decodes nf_tables rules in part: their user data, the names of their expressions, and their verdicts. Package
// nftables decodes whole rules, but fails on a rule that matches one direction of a connection ("ct original"). It reads
// the tables of iptables-legacy from the kernel too, and runs no program.
//
// On systems other than Linux it is empty.
package nftrules
