// Package dns tests the DNS server, hosts file and resolv.conf of containers.
package dns
