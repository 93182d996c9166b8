package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// quietLimit is the longest that a tier may print nothing before we print a progress line. `go test` is silent while it
// compiles and links.
const quietLimit = 15 * time.Second

// heartbeat passes output through, and prints a tier's progress whenever there has been no output for a while.
type heartbeat struct {
	out      io.Writer
	interval time.Duration

	mu           sync.Mutex // guards out and the following
	timer        *time.Timer
	tier         string
	start        time.Time
	done, wanted int // packages
}

func (h *heartbeat) Write(text []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer != nil {
		h.timer.Reset(h.interval)
	}
	return h.out.Write(text)
}

// begin starts printing progress lines for a tier, until end is called.
func (h *heartbeat) begin(t tier) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tier, h.start, h.done, h.wanted = t.name, time.Now(), 0, len(t.packages)
	h.timer = time.AfterFunc(h.interval, h.beat)
}

func (h *heartbeat) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timer.Stop()
	h.timer = nil
}

func (h *heartbeat) packageEnded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.done++
}

func (h *heartbeat) beat() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer != nil {
		_, _ = fmt.Fprintf(h.out, "... %s: compiling and testing for %.0f s, %d of %d packages done\n", h.tier, time.Since(h.start).Seconds(), h.done, h.wanted)
		h.timer.Reset(h.interval)
	}
}
