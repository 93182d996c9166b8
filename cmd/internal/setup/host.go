package setup

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// host describes the running system. If setup works below another root, only bridge is set.
type host struct {
	// daemonStarted is when the running dnetd started, or zero if none runs.
	daemonStarted time.Time
	// addresses are the IPv4 addresses of all links, and bridge those of docker0.
	addresses, bridge []netip.Addr
	// legacy is true if the host's iptables is iptables-legacy.
	legacy bool
	// unloaded lists the kernel modules that iptables-legacy needs, and that are neither loaded nor built in.
	unloaded []string
}

func findHost(o Options) (h host) {
	if link, err := net.InterfaceByName("docker0"); err == nil {
		h.bridge = ipv4Addresses(link.Addrs)
	}
	if !o.live() {
		return h
	}
	h.addresses = ipv4Addresses(net.InterfaceAddrs)
	for _, process := range processes(o, "dnetd") {
		// The standalone plugin is another service.
		if started := startOf(process, "dnetd"); started.After(h.daemonStarted) && !slices.Contains(argumentsOf(process), "plugin") {
			h.daemonStarted = started
		}
	}
	version := output("iptables-restore", "--version") // before 1.8 it names no variant, and is legacy
	h.legacy = len(version) > 0 && !bytes.Contains(version, []byte("nf_tables"))
	for _, family := range [][2]string{{"ip_tables", "route"}, {"ip6_tables", "if_inet6"}} {
		if module := family[0]; o.installed("/proc/net/"+family[1]) != "" && o.installed("/proc/net/"+module+"_names") == "" {
			h.unloaded = append(h.unloaded, module)
		}
	}
	return h
}

func ipv4Addresses(list func() ([]net.Addr, error)) (out []netip.Addr) {
	addresses, _ := list() // without addresses, setup asks the user for one, and replaces none
	for _, a := range addresses {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Is4() {
			out = append(out, prefix.Addr())
		}
	}
	return out
}

// output returns what a program prints for a flag, or nil if it is missing or fails.
func output(program, flag string) []byte {
	for _, directory := range []string{"", "/usr/sbin", "/sbin"} {
		if text, err := exec.Command(filepath.Join(directory, program), flag).Output(); err == nil {
			return text
		}
	}
	return nil
}

// startOf returns when the process with the given /proc directory started. It returns zero if the process has ended or
// runs another program, as it may if its ID is from an old pid file.
func startOf(process, program string) time.Time {
	// See proc_pid_stat(5). The index counts from the state, which follows the name.
	const startField, tick = 19, 10 * time.Millisecond
	stat, _ := os.ReadFile(process + "/stat") // an unreadable file has no fields
	_, rest, _ := strings.Cut(string(stat), " ("+program+") ")
	fields := strings.Fields(rest)
	if len(fields) <= startField || fields[0] == "Z" {
		return time.Time{}
	}
	ticks, err := strconv.ParseInt(fields[startField], 10, 64)
	text, readErr := os.ReadFile(filepath.Join(process, "../uptime"))
	var uptime float64
	if _, scanErr := fmt.Sscan(string(text), &uptime); cmp.Or(err, readErr, scanErr) != nil {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(ticks+1)*tick - time.Duration(uptime*float64(time.Second)))
}

// changedSince reports whether a file was written after a running program had started. For a missing file, which setup
// may have deleted, its directory counts.
func changedSince(path string, started time.Time) bool {
	info, err := os.Stat(path)
	if err != nil {
		info, err = os.Stat(filepath.Dir(path))
	}
	// A time in the future is from a wrong clock, and would cause a restart at every run.
	return err == nil && !started.IsZero() && info.ModTime().After(started) && !info.ModTime().After(time.Now())
}
