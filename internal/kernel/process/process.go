// Package process inspects processes: the peer of a Unix socket, when a process exits, which ports it has bound, which
// one holds a file lock, and this one's descriptor limit.
//
// On systems other than Linux every function returns an error of kind Unsupported, or zero.
package process

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// Socket is an IP socket of a process, with its local address.
type Socket struct {
	Protocol netstate.Protocol
	Address  netip.AddrPort
}

// startField is the index of the start time in /proc/PID/stat, counted from the field after the name (proc_pid_stat(5):
// the name is the 2nd field, the start time the 22nd).
const startField = 22 - 3

// parseStart takes the start time out of the content of /proc/PID/stat. The name, which is
// in parentheses, may itself hold spaces and parentheses.
func parseStart(stat string) (uint64, error) {
	end := strings.LastIndexByte(stat, ')')
	if end < 0 {
		return 0, fmt.Errorf("no name in %q", stat)
	}
	fields := strings.Fields(stat[end+1:])
	if len(fields) <= startField {
		return 0, fmt.Errorf("only %d fields behind the name in %q", len(fields), stat)
	}
	return strconv.ParseUint(fields[startField], 10, 64)
}

// lockHolder searches the contents of /proc/locks for the PID that holds a lock on the given file. It returns 0 if
// there is none in this PID namespace.
func lockHolder(locks string, major, minor uint32, inode uint64) int {
	file := fmt.Sprintf("%02x:%02x:%d", major, minor, inode)
	for line := range strings.Lines(locks) {
		fields := strings.Fields(line)
		// Skip processes that are waiting for a lock, whose lines have "->" as the second field.
		if len(fields) < 6 || fields[1] == "->" || fields[5] != file {
			continue
		}
		if pid, err := strconv.Atoi(fields[4]); err == nil && pid > 0 {
			return pid
		}
	}
	return 0
}
