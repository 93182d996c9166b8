// Package nftrules partially decodes nf_tables rules: their user data, the names of their expressions, and their
// verdicts. Package nftables decodes whole rules, but fails on those that match one direction of a connection ("ct
// original").
//
// On systems other than Linux it is empty.
package nftrules
