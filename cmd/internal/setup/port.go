package setup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// portTaken reports whether UDP or TCP port 53 is already bound on the address.
func portTaken(address netip.Addr) bool {
	at := netip.AddrPortFrom(address, 53).String()
	packets, udpErr := net.ListenPacket("udp", at)
	if udpErr == nil {
		_ = packets.Close() // ignore the error: the socket was opened only to test the port
	}
	streams, tcpErr := net.Listen("tcp", at)
	if tcpErr == nil {
		_ = streams.Close()
	}
	return errors.Is(errors.Join(udpErr, tcpErr), syscall.EADDRINUSE)
}

// daemonServes reports whether a running dnetd serves DNS on the address. It checks the process's flags and sockets. It
// does not rely on the configuration file, because undoing the setup may have changed the file since dnetd started.
func daemonServes(o Options, address netip.Addr) bool {
	sockets, _ := os.ReadFile("/proc/net/udp") // on error, the port is assumed to belong to another program
	return slices.ContainsFunc(processes(o, "dnetd"), func(process string) bool {
		return dockerapi.FlagValue(argumentsOf(process), "dns") == address.String() || holdsPort53(process, string(sockets), address)
	})
}

// holdsPort53 reports whether a process has bound UDP port 53 on the address. The process argument is its /proc
// directory, and sockets is the content of /proc/net/udp.
func holdsPort53(process, sockets string, address netip.Addr) bool {
	if !address.Is4() {
		return false
	}
	const inodeField = 9
	local := fmt.Sprintf("%08X:0035", binary.NativeEndian.Uint32(address.AsSlice()))
	descriptors, _ := filepath.Glob(process + "/fd/*") // Glob fails only on a malformed pattern
	for line := range strings.Lines(sockets) {
		if fields := strings.Fields(line); len(fields) > inodeField && fields[1] == local {
			return slices.ContainsFunc(descriptors, func(fd string) bool {
				target, err := os.Readlink(fd)
				return err == nil && target == "socket:["+fields[inodeField]+"]"
			})
		}
	}
	return false
}
