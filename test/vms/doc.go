// Package vms tests VMs in a container's place. The same checks run against two kinds of guest: a program in a network
// namespace, whose frames the test copies to and from the tap, and, in the long tests, Linux in QEMU.
package vms
