// Package dns recognizes loopback addresses in the text of a resolv.conf.
package dns

import "regexp"

// Regular expressions for loopback addresses, for use in larger patterns. To test a single address, use IsLocalhost.
const (
	// IPv4Localhost matches an IPv4 address of 127.0.0.0/8 anywhere in a text.
	IPv4Localhost = `(127\.([0-9]{1,3}\.){2}[0-9]{1,3})`
	// IPLocalhost matches an address in 127.0.0.0/8 anywhere, or ::1 at the end of a text.
	IPLocalhost = `((127\.([0-9]{1,3}\.){2}[0-9]{1,3})|(::1)$)`
)

var (
	local  = regexp.MustCompile(`^` + IPLocalhost + `$`)
	local4 = regexp.MustCompile(`^` + IPv4Localhost + `$`)
)

// IsLocalhost reports whether a text is an address of 127.0.0.0/8, or ::1.
func IsLocalhost(ip string) bool { return local.MatchString(ip) }

// IsIPv4Localhost reports whether a text is an address of 127.0.0.0/8.
func IsIPv4Localhost(ip string) bool { return local4.MatchString(ip) }
