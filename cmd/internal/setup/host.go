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

// host describes the running system. If setup works on a root directory other than "/", only the field bridge is set.
type host struct {
	// daemonStarted is when the running dnetd started, or zero if none runs.
	daemonStarted time.Time
	// addresses lists the IPv4 addresses of all links. bridge lists the IPv4 addresses of docker0.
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
		// Look only for dnetd. The standalone plugin is a separate service, which setup does not restart.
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

// output runs a program with one flag and returns its output, or nil if the program is missing or fails.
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
	// See proc_pid_stat(5). The field index counts from the process state, which is the first field after the name.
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

// changedSince reports whether a file was modified after a running program started. If the file is missing, as when setup
// has deleted it, the modification time of its directory is used.
func changedSince(path string, started time.Time) bool {
	info, err := os.Stat(path)
	if err != nil {
		info, err = os.Stat(filepath.Dir(path))
	}
	// Ignore a modification time in the future. It comes from a wrong clock, and would cause a restart on every run.
	return err == nil && !started.IsZero() && info.ModTime().After(started) && !info.ModTime().After(time.Now())
}
