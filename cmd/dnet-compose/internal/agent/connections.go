package agent

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// stateEstablished and stateHandshake are TCP_ESTABLISHED and TCP_SYN_RECV, as /proc/net prints them.
const stateEstablished, stateHandshake = "01", "03"

// ConnectionQuery selects the TCP connections to some ports of a process's network namespace.
type ConnectionQuery struct {
	PID   int
	Ports []uint16
}

// CountConnections implements Host.
func (l *Local) CountConnections(ctx context.Context, q ConnectionQuery) (int, error) {
	if _, err := os.Stat("/proc/1/net"); err != nil && l.rootClient() != nil { // /proc is mounted with hidepid
		return l.rootClient().CountConnections(ctx, q)
	}

	return countConnections(os.DirFS(fmt.Sprintf("/proc/%d/net", q.PID)), q.Ports), nil
}

// CountConnections implements Host.
func (c *Client) CountConnections(ctx context.Context, q ConnectionQuery) (int, error) {
	return call[int](ctx, c, "/connections", q, nil)
}

// countConnections counts the open connections to some ports in the socket tables of a directory such as /proc/net. It leaves out
// those that the namespace has to itself.
func countConnections(tables fs.FS, ports []uint16) (count int) {
	for _, name := range []string{"tcp", "tcp6"} {
		table, err := tables.Open(name)
		if err != nil { // the process has ended, or the kernel lacks IPv6
			continue
		}

		for lines := bufio.NewScanner(table); lines.Scan(); {
			fields := strings.Fields(lines.Text())
			if len(fields) < 4 || (fields[3] != stateEstablished && fields[3] != stateHandshake) {
				continue
			}

			local, _ := parseSocketAddress(fields[1])
			peer, _ := parseSocketAddress(fields[2])
			if slices.Contains(ports, local.Port()) && !peer.Addr().IsLoopback() && peer.Addr() != local.Addr() {
				count++
			}
		}
		_ = table.Close() // read only
	}

	return count
}
