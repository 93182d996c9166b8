// Package vm runs programs on a stock Debian kernel in QEMU, with read-only access to this machine's files.
package vm
