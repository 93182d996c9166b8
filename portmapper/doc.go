// Package portmapper publishes individual container ports on Linux, with rules from package iptables and an in-process
// proxy. It exists for compatibility with the legacy libnetwork API. A controller publishes its containers' ports
// itself; see libnetwork.CreateOptionPortMapping.
package portmapper
