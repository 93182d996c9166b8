package kernel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/fastpath"
)

// The conntrack sysctls of the flow cache.
const (
	// keyLiberal must be 1, because probes are outside the window that conntrack last saw.
	keyLiberal = "net/netfilter/nf_conntrack_tcp_be_liberal"
	// keyIgnoreRST must be 1, because after 2 GiB a RST may seem to precede the last ACK that conntrack saw.
	keyIgnoreRST      = "net/netfilter/nf_conntrack_tcp_ignore_invalid_rst"
	keyEstablished    = "net/netfilter/nf_conntrack_tcp_timeout_established"
	keyUnacknowledged = "net/netfilter/nf_conntrack_tcp_timeout_unacknowledged"
)

// usualUnacknowledged is the kernel's default of keyUnacknowledged, in seconds.
const usualUnacknowledged = 300

// tracking keeps conntrack in step with the connections that the flow cache translates, of which it sees one segment a second.
type tracking struct {
	space *openNamespace // the host's
	log   *slog.Logger
	file  string // FlowCacheOptions.File
	note  trackingNote
}

// trackingNote is what a process leaves for the next one.
type trackingNote struct {
	// Strict and CheckedRST are set if keyLiberal and keyIgnoreRST were 0.
	Strict     bool `json:"strict"`
	CheckedRST bool `json:"checked_rst"`
	// Running is set from before the first translation until after the last sweep.
	Running bool `json:"running"`
}

// resume takes over the connections that the previous daemon had cached. If that daemon was killed, its cache entries are
// lost, so resume treats all our connections as cached. If the cache is now turned off, resume also restores the sysctls.
func (t *tracking) resume(ctx context.Context, options FlowCacheOptions, stays bool) error {
	text, err := os.ReadFile(t.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || json.Unmarshal(text, &t.note) != nil {
		t.note = trackingNote{Running: true} // in doubt the sysctls stay
	}
	if t.note.Running {
		if err := t.keep(ctx, options.presumedActivity); err != nil {
			return err
		}
	}
	if stays {
		t.end()
		return nil
	}
	var errs []error
	for key, wasOff := range map[string]bool{keyLiberal: t.note.Strict, keyIgnoreRST: t.note.CheckedRST} {
		if wasOff {
			errs = append(errs, t.space.sysctls.Write(key, "0"))
		}
	}
	return errors.Join(append(errs, os.Remove(t.file))...)
}

func (o FlowCacheOptions) presumedActivity(c conntrack.Candidate) fastpath.Activity {
	hasEnd := func(p netip.Prefix) bool {
		return p.Contains(c.Original.From.Addr()) || p.Contains(c.Reply.From.Addr())
	}
	if c.Mark&o.MarkMask != 0 || slices.ContainsFunc(o.Subnets, hasEnd) {
		return fastpath.Resting
	}
	return fastpath.Unchanged
}

// begin sets the sysctls, again if another program has reset them.
func (t *tracking) begin() error {
	note := t.note
	note.Running = true
	var off []string
	for key, wasOff := range map[string]*bool{keyLiberal: &note.Strict, keyIgnoreRST: &note.CheckedRST} {
		value, err := t.space.sysctls.Read(key)
		if err != nil {
			return fmt.Errorf("conntrack is not loaded: %w", err)
		}
		if value == "0" {
			*wasOff, off = true, append(off, key)
		}
	}
	if err := t.save(note); err != nil {
		return err
	}
	for _, key := range off {
		if err := t.space.sysctls.Write(key, "1"); err != nil {
			return err
		}
		t.log.Warn("changed a conntrack sysctl of the host for the setting flowcache", "sysctl", key, "now", "1")
	}
	return nil
}

// end notes that conntrack has all connections back.
func (t *tracking) end() {
	if note := t.note; note.Running {
		note.Running = false
		_ = t.save(note) // otherwise the next process only keeps more connections than it needs to
	}
}

func (t *tracking) save(note trackingNote) error {
	if note == t.note {
		return nil
	}
	text, err := json.Marshal(note)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(t.file), 0o700)
	}
	if err == nil {
		err = os.WriteFile(t.file, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("note the conntrack sysctls: %w", err)
	}
	t.note = note
	return nil
}

// interval returns the time between sweeps. Conntrack may have last seen data whose ACK took the cache, and then keeps
// the connection only for its timeout for unacknowledged data.
func (t *tracking) interval() time.Duration {
	const sweepsInTimeout = 5
	return time.Duration(max(min(t.seconds(keyUnacknowledged, usualUnacknowledged), usualUnacknowledged), 1)) * time.Second / sweepsInTimeout
}

// keep corrects conntrack timeouts. An idle connection whose data was acknowledged gets the timeout for established
// connections. A stalled connection gets at most the shorter timeout for unacknowledged data.
func (t *tracking) keep(ctx context.Context, activityOf func(conntrack.Candidate) fastpath.Activity) error {
	const fiveDays = 5 * 24 * 60 * 60
	var tracker *conntrack.Conn
	if err := t.space.namespace.Do(func() (err error) { tracker, err = conntrack.Dial(); return err }); err != nil {
		return err
	}
	established, unacknowledged := t.seconds(keyEstablished, fiveDays), t.seconds(keyUnacknowledged, usualUnacknowledged)
	err := tracker.Keep(ctx, func(c conntrack.Candidate) uint32 {
		switch activityOf(c) {
		case fastpath.Resting:
			return established
		case fastpath.Stalled:
			return min(c.Seconds, unacknowledged)
		default:
			return 0
		}
	})
	return errors.Join(err, tracker.Close())
}

// seconds returns a timeout, or the kernel's default while conntrack is not loaded.
func (t *tracking) seconds(key string, usual uint32) uint32 {
	text, _ := t.space.sysctls.Read(key)
	if value, err := strconv.ParseUint(text, 10, 32); err == nil {
		return uint32(value)
	}
	return usual
}
