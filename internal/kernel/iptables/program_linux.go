package iptables

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// programs holds the iptables-save and iptables-restore commands of one family.
type programs struct {
	family
	save, restore string // paths
}

// errNoIPv6 means that the kernel has no IPv6, so there are no IPv6 packets to filter.
var errNoIPv6 = errors.New("this kernel has no IPv6, or it is switched off")

// find locates a family's save and restore commands. Its error names what is missing.
func find(f family, variant string) (programs, error) {
	name := f.String()
	if variant != "" {
		name += "-" + variant
	}
	p := programs{family: f}
	var err error
	if p.save, err = lookFor(name + "-save"); err != nil {
		return p, err
	}
	if p.restore, err = lookFor(name + "-restore"); err != nil {
		return p, err
	}
	if f.six && !hasIPv6() {
		return p, errNoIPv6
	}
	return p, nil
}

// lookFor finds a command in PATH, or in the sbin directories that a service's PATH may lack.
func lookFor(name string) (string, error) {
	for _, folder := range []string{"", "/usr/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("the program %q is missing; install the package iptables", name)
}

// hasIPv6 reports whether the kernel has IPv6, regardless of any link's settings.
func hasIPv6() bool {
	_, err := os.Stat("/proc/net/if_inet6")
	return err == nil
}

// variantOf runs an iptables command with --version to find its variant, nft or legacy. Versions before 1.8 print no
// variant, and are always legacy.
func variantOf(program string) (string, error) {
	out, err := exec.Command(program, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("ask %q for its version: %w", program, err)
	}
	if strings.Contains(string(out), "nf_tables") {
		return VariantNFT, nil
	}
	return VariantLegacy, nil
}

// knownFor is how long we remember the PID of an iptables subprocess after it exits. Its nf_tables events may be read
// shortly after the exit, and must still be recognised as ours.
const knownFor = 5 * time.Second

// children tracks the iptables subprocesses that we started recently.
type children struct {
	mu sync.Mutex // held while a process starts, so that its PID is known before its events are seen
	// ended maps each PID to its exit time, which is zero while it runs.
	ended map[int]time.Time
}

func (c *children) start(command *exec.Cmd) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := command.Start(); err != nil {
		return err
	}
	if c.ended == nil {
		c.ended = make(map[int]time.Time)
	}
	c.ended[command.Process.Pid] = time.Time{}
	return nil
}

func (c *children) wait(command *exec.Cmd) error {
	err := command.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for pid, ended := range c.ended {
		if !ended.IsZero() && now.Sub(ended) > knownFor {
			delete(c.ended, pid)
		}
	}
	c.ended[command.Process.Pid] = now
	return err
}

// has reports whether pid belongs to an iptables subprocess of ours that is running or has recently exited.
func (c *children) has(pid uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	ended, known := c.ended[int(pid)]
	return known && (ended.IsZero() || time.Since(ended) <= knownFor)
}

// lockSeconds is how long to wait for the xtables lock, which iptables-legacy takes for each change.
const lockSeconds = "30"

// run runs a command in the host's namespace, and returns its output. It records the PID in f.children, so that the
// command's nf_tables events are recognised as ours.
func (f *Filter) run(ctx context.Context, input, program string, arguments ...string) (string, error) {
	return execute(ctx, input, func(command *exec.Cmd) error {
		err := f.inside(func() error { return f.children.start(command) })
		if err == nil {
			err = f.children.wait(command)
		}
		return err
	}, program, arguments...)
}

// execute runs a program with input on its stdin, and returns its output. The run callback must start the prepared
// command and wait for it.
func execute(ctx context.Context, input string, run func(*exec.Cmd) error, program string, arguments ...string) (string, error) {
	var out, complaint bytes.Buffer
	command := exec.CommandContext(ctx, program, arguments...)
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), &out, &complaint
	// Limit the wait for the output pipes to close. A helper process that loads a kernel module inherits the pipes, and
	// is not killed with the command.
	command.WaitDelay = time.Second
	err := run(command)
	if ctx.Err() != nil {
		return "", cnm.E(filepath.Base(program), cnm.Timeout, ctx.Err())
	}
	if err != nil {
		return "", explain(filepath.Base(program), input, complaint.String(), err)
	}
	return out.String(), nil
}

// errBusy wraps a failure caused by another program changing the tables at the same time.
var errBusy = errors.New("the tables were changed concurrently")

// explain builds an error from a command's stderr, and quotes the input line that it refers to.
func explain(program, input, complaint string, err error) error {
	var says []string
	for l := range strings.Lines(complaint) {
		// Skip the line in which iptables suggests running it with -h.
		if l = strings.TrimSpace(l); l != "" && !strings.HasPrefix(l, "Try ") {
			says = append(says, l)
		}
	}
	text := strings.Join(says, "; ")
	lines := strings.Split(input, "\n")
	if found := regexp.MustCompile(`line:? (\d+)`).FindStringSubmatch(text); found != nil {
		if n, _ := strconv.Atoi(found[1]); n > 0 && n <= len(lines) {
			text += fmt.Sprintf(": %q", lines[n-1])
		}
	}
	has := func(words ...string) bool {
		return regexp.MustCompile(strings.Join(words, "|")).MatchString(text)
	}
	kind := cnm.Internal
	switch {
	case has("could not insert 'ip6?_tables'"):
		kind = cnm.Forbidden
		text += " (this process may not load kernel modules; run modprobe -a ip_tables ip6_tables, and list both in /etc/modules-load.d)"
	case has("Permission denied", "Operation not permitted"):
		kind = cnm.Forbidden
		text += " (this needs root, or the capabilities CAP_NET_ADMIN and CAP_NET_RAW)"
	case has("Table does not exist", "not supported"):
		kind = cnm.Unsupported
	case has("holding the xtables lock"):
		kind = cnm.Unavailable
	case has("Resource temporarily unavailable", "Device or resource busy", "Interrupted system call"):
		kind = cnm.Conflict
		err = fmt.Errorf("%w: %w", errBusy, err)
	}
	if text != "" {
		err = fmt.Errorf("%w: %s", err, text)
	}
	return cnm.E(program, kind, err)
}
