package kernel

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/netstate"
)

// boundSocket is a socket that occupies a port: a TCP listener, or any socket of another protocol.
type boundSocket struct {
	local netip.AddrPort
	inode uint32
	// waiting and backlog are the length and the limit of the accept queue, if the socket is a TCP listener.
	waiting, backlog uint32
}

// Constants and offsets from sock_diag(7) and include/uapi/linux/inet_diag.h.
const (
	diagRequestSize  = 56     // struct inet_diag_req_v2
	diagMessageSize  = 72     // struct inet_diag_msg
	diagBytecode     = 1      // INET_DIAG_REQ_BYTECODE
	diagIPv6Only     = 11     // INET_DIAG_SKV6ONLY
	diagPortAtLeast  = 2      // INET_DIAG_BC_S_GE
	diagPortAtMost   = 3      // INET_DIAG_BC_S_LE
	stateListen      = 10     // TCP_LISTEN (include/net/tcp_states.h)
	anyState         = 0xffff // mask of all socket states
	diagStates       = 4      // offset of the state mask in a request
	diagPort         = 4      // offset of the local port (big-endian) in a reply
	diagAddress      = 8      // offset of the local address
	diagPeerPort     = 6      // offset of the peer's port
	diagPeerAddress  = 24
	diagQueue        = 56 // offset of the accept queue's length, which its limit follows
	diagInode        = 68 // offset of the socket's inode
	lengthOfBytecode = 16
)

// socketsAt lists the sockets in the calling thread's namespace that are bound to one of the ports. The kernel filters
// by port, because there may be many other sockets. If the kernel lacks SCTP, a query for SCTP returns an empty list
// rather than an error.
func socketsAt(protocol netstate.Protocol, ports netstate.PortRange) ([]boundSocket, error) {
	var all []boundSocket
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		states := uint32(anyState)
		if protocol == netstate.TCP {
			states = 1 << stateListen
		}
		request := socketDump(family, protocol, states)
		request.AddRawData(nl.NewRtAttr(diagBytecode, portFilter(ports)).Serialize())
		messages, err := request.Execute(unix.NETLINK_SOCK_DIAG, 0)
		if errors.Is(err, unix.ENOENT) && protocol == netstate.SCTP {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list sockets of %s, which needs CONFIG_INET_DIAG and CONFIG_INET_UDP_DIAG: %w", protocol, err)
		}
		for _, m := range messages {
			all = append(all, parseSocket(m)...)
		}
	}
	return all, nil
}

// socketDump returns a sock_diag request for the sockets whose state is in the bit mask states.
func socketDump(family uint8, protocol netstate.Protocol, states uint32) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(unix.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	body := make([]byte, diagRequestSize)
	body[0], body[1] = family, uint8(protocol)
	binary.NativeEndian.PutUint32(body[diagStates:], states)
	request.AddRawData(body)
	return request
}

// portFilter returns inet_diag bytecode that matches sockets whose local port is in the range. The bytecode has two
// comparison instructions, each followed by a 4-byte operand that holds the port. A failed comparison jumps to 4 bytes
// past the end of the bytecode, which rejects the socket.
func portFilter(ports netstate.PortRange) []byte {
	out := make([]byte, 0, lengthOfBytecode)
	for i, op := range []struct {
		code uint8
		port uint16
	}{{diagPortAtLeast, ports.First}, {diagPortAtMost, ports.Last}} {
		out = append(out, op.code, 8)
		out = binary.NativeEndian.AppendUint16(out, uint16(lengthOfBytecode-8*i+4))
		out = append(out, 0, 0)
		out = binary.NativeEndian.AppendUint16(out, op.port)
	}
	return out
}

// parseSocket parses a sock_diag reply. It returns a dual-stack socket twice, once per family.
func parseSocket(message []byte) []boundSocket {
	if len(message) < diagMessageSize {
		return nil
	}
	s := boundSocket{
		local: socketEnd(message, diagAddress, diagPort), inode: binary.NativeEndian.Uint32(message[diagInode:]),
		waiting: binary.NativeEndian.Uint32(message[diagQueue:]), backlog: binary.NativeEndian.Uint32(message[diagQueue+4:]),
	}
	out := []boundSocket{s}
	if s.local.Addr() != netip.IPv6Unspecified() {
		return out
	}
	attributes, err := nl.ParseRouteAttr(message[diagMessageSize:])
	for _, a := range attributes {
		if err == nil && a.Attr.Type == diagIPv6Only && len(a.Value) > 0 && a.Value[0] == 0 {
			s.local = netip.AddrPortFrom(netip.IPv4Unspecified(), s.local.Port())
			out = append(out, s)
		}
	}
	return out
}

// socketEnd returns the address and port at the given offsets of a sock_diag reply, which must be complete. An
// IPv4-mapped address is returned as IPv4.
func socketEnd(message []byte, addressAt, portAt int) netip.AddrPort {
	size := 4
	if message[0] == unix.AF_INET6 {
		size = 16
	}
	address, _ := netip.AddrFromSlice(message[addressAt : addressAt+size])
	return netip.AddrPortFrom(address.Unmap(), binary.BigEndian.Uint16(message[portAt:]))
}

// holder returns the name and PID of the process that holds the socket with the given inode number, for a message. It
// returns "another process" if no such process is found.
func holder(inode uint32) string {
	pid := findHolders([]uint32{inode})[inode]
	if name := process.Name(pid); name != "" {
		return fmt.Sprintf("process %q (pid %d)", name, pid)
	}
	return "another process"
}

// findHolders maps each socket inode number to the PID of a process that has the socket open. It omits the sockets of
// processes that the caller may not inspect.
func findHolders(inodes []uint32) map[uint32]int {
	wanted := make(map[string]uint32)
	for _, inode := range inodes {
		if inode != 0 { // 0 means that the kernel itself owns the socket
			wanted[fmt.Sprintf("socket:[%d]", inode)] = inode
		}
	}

	pids := make(map[uint32]int)
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, descriptor := range descriptors {
		if len(wanted) == 0 {
			break
		}

		link, _ := os.Readlink(descriptor) // empty if it has been closed
		if inode, found := wanted[link]; found {
			pids[inode], _ = strconv.Atoi(strings.Split(descriptor, "/")[2])
			delete(wanted, link)
		}
	}
	return pids
}

// BoundPort is a TCP listener or a UDP socket.
type BoundPort struct {
	Protocol netstate.Protocol
	Address  netip.AddrPort
	// PID is that of a process which has the socket, or 0 if the caller may see none.
	PID int
}

// BoundPorts lists the ports that are in use in the calling thread's namespace. It needs no privileges.
func BoundPorts() ([]BoundPort, error) {
	var ports []BoundPort
	var inodes []uint32
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		sockets, err := socketsAt(protocol, netstate.PortRange{First: 1, Last: 65535})
		if err != nil {
			return nil, err
		}
		for _, s := range sockets {
			ports = append(ports, BoundPort{Protocol: protocol, Address: s.local})
			inodes = append(inodes, s.inode)
		}
	}

	pids := findHolders(inodes)
	for i, inode := range inodes {
		ports[i].PID = pids[inode]
	}
	return ports, nil
}
