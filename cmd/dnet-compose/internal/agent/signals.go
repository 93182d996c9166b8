package agent

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// This file reads from /proc/PID/status whether a container would react to its stop signal. That needs no privilege.

// SignalQuery names a container's main process, and its stop signal as Docker writes it. An empty signal is SIGTERM.
type SignalQuery struct {
	PID    int
	Signal string
}

// IgnoresSignal implements Host.
func (*Local) IgnoresSignal(_ context.Context, q SignalQuery) (bool, error) {
	// These are the stop signals for which a server may lack a handler, with Linux's numbers.
	numbers := map[string]int{"": 15, "TERM": 15, "15": 15, "INT": 2, "2": 2, "QUIT": 3, "3": 3}
	number, isKnown := numbers[strings.TrimPrefix(strings.ToUpper(q.Signal), "SIG")]

	return isKnown && ignoresSignal(os.DirFS("/proc"), strconv.Itoa(q.PID), number), nil
}

// IgnoresSignal implements Host.
func (c *Client) IgnoresSignal(ctx context.Context, q SignalQuery) (bool, error) {
	return call[bool](ctx, c, "/signal", q, nil)
}

// ignoresSignal reports whether the kernel discards a signal to a process. It does so if the process ignores the signal, or is PID 1
// of its namespace and does not catch it. A blocked signal is never discarded. The result is false if the process cannot be read.
func ignoresSignal(proc fs.FS, pid string, signal int) bool {
	text, _ := fs.ReadFile(proc, pid+"/status")

	status := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		status[key] = strings.TrimSpace(value)
	}

	// tini waits for signals in sigtimedwait, which no mask shows, and passes them on to its child.
	if status["Name"] == "docker-init" || strings.HasPrefix(status["Name"], "tini") {
		children, _ := fs.ReadFile(proc, fmt.Sprintf("%s/task/%[1]s/children", pid))
		child, _, _ := strings.Cut(string(children), " ")

		return ignoresSignal(proc, child, signal)
	}

	isIn := func(key string) bool {
		mask, _ := strconv.ParseUint(status[key], 16, 64)
		return mask&(1<<(signal-1)) != 0
	}
	isInit := strings.HasSuffix(status["NSpid"], "\t1")

	return !isIn("SigBlk") && (isIn("SigIgn") || (isInit && !isIn("SigCgt")))
}
