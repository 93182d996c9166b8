package agent

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file reads a container's sockets from /proc/PID/net. That needs no privilege, and works on any kind of network.

const (
	// stateListening and stateUnconnected are TCP_LISTEN and TCP_CLOSE, as /proc/net prints them.
	stateListening, stateUnconnected = "0A", "07"
	// firstEphemeralPort is the start of Linux's default ip_local_port_range.
	firstEphemeralPort = 32768
)

// Port is a port on which a container listens.
type Port struct {
	// Protocol is "tcp" or "udp".
	Protocol string
	Number   uint16
}

// String returns the port as Docker writes it, such as "80/tcp".
func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Protocol) }

// MayBeClient reports whether the port is likely that of a client, such as a DNS resolver's.
func (p Port) MayBeClient() bool { return p.Protocol == "udp" && p.Number >= firstEphemeralPort }

// ListListeningPorts implements Host.
func (l *Local) ListListeningPorts(ctx context.Context, pid int) ([]Port, error) {
	if _, err := os.Stat("/proc/1/net"); err == nil {
		return readListeningPorts(os.DirFS(fmt.Sprintf("/proc/%d/net", pid))), nil
	}

	if root := l.rootClient(); root != nil { // /proc is mounted with hidepid
		return root.ListListeningPorts(ctx, pid)
	}

	return nil, cnm.E("", cnm.Unsupported, errors.New("this login may not see the processes of other users"))
}

// ListListeningPorts implements Host.
func (c *Client) ListListeningPorts(ctx context.Context, pid int) ([]Port, error) {
	return call[[]Port](ctx, c, "/listening", pid, nil)
}

// readListeningPorts returns the distinct ports in the socket tables of a directory such as /proc/net, in order.
func readListeningPorts(tables fs.FS) (ports []Port) {
	for _, name := range []string{"tcp", "tcp6", "udp", "udp6"} {
		table, err := tables.Open(name)
		if err != nil { // the process has ended, or the kernel lacks IPv6
			continue
		}

		ports = append(ports, parseSocketTable(table, strings.TrimSuffix(name, "6"))...)
		_ = table.Close() // read only
	}

	slices.SortFunc(ports, func(a, b Port) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Number, b.Number))
	})

	return slices.Compact(ports)
}

// parseSocketTable returns the ports of a table's sockets that wait for clients at another address than loopback.
func parseSocketTable(table io.Reader, protocol string) (ports []Port) {
	for lines := bufio.NewScanner(table); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) < 4 {
			continue
		}

		local, isValid := parseSocketAddress(fields[1])
		state := fields[3]

		switch {
		case !isValid: // the heading
		case protocol == "tcp" && state != stateListening: // the listeners come first, and a busy server has many other sockets
			return ports
		case protocol == "udp" && state != stateUnconnected, local.Addr().IsLoopback():
		default:
			ports = append(ports, Port{Protocol: protocol, Number: local.Port()})
		}
	}

	return ports
}

// parseSocketAddress parses a text such as "0100007F:0050". The address consists of 32-bit words in the host's byte order.
func parseSocketAddress(text string) (_ netip.AddrPort, isValid bool) {
	addressText, portText, _ := strings.Cut(text, ":")

	raw, addressErr := hex.DecodeString(addressText)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	for word := raw; len(word) >= 4; word = word[4:] {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}

	address, isValid := netip.AddrFromSlice(raw)

	return netip.AddrPortFrom(address.Unmap(), uint16(port)), isValid && addressErr == nil && portErr == nil
}
