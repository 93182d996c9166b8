package diag

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (x *examination) checkConnections() []complaint {
	used, most := x.machine.Connections, x.machine.MaxConnections
	if most == 0 || used < most*8/10 {
		return nil
	}
	level := warn
	if used >= most*95/100 {
		level = wrong
	}
	return []complaint{level(fmt.Sprintf("sysctl -w net.netfilter.nf_conntrack_max=%d", 2*most),
		"the conntrack table has %d of %d entries; new connections are dropped when it is full", used, most)}
}

// dnsPort is the DNS port (RFC 1035 section 4.2).
const dnsPort = 53

func (x *examination) checkResolvConf() []complaint {
	var servers []netip.Addr
	for line := range strings.Lines(x.resolvConf) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != "nameserver" {
			continue
		}
		if address, err := netip.ParseAddr(fields[1]); err == nil {
			servers = append(servers, address.Unmap())
		}
	}
	silent := func(server netip.Addr) bool {
		return server.IsLoopback() && !slices.ContainsFunc(x.machine.Sockets, func(s survey.Port) bool {
			address := s.Address.Addr()
			same := address == server || address.IsUnspecified() && address.Is4() == server.Is4()
			return same && s.Protocol == netstate.UDP && s.Address.Port() == dnsPort
		})
	}
	if len(servers) == 0 && silent(netip.AddrFrom4([4]byte{127, 0, 0, 1})) {
		return []complaint{warn("add one to /etc/resolv.conf, or set one per network with --dns",
			"the host has no name server configured: containers can resolve only container names")}
	}
	if len(servers) > 0 && !slices.ContainsFunc(servers, func(server netip.Addr) bool { return !silent(server) }) {
		return []complaint{wrong("start the host's name server, or add another one to /etc/resolv.conf",
			"all of the host's name servers are on loopback (%s), and none is running", servers[0])}
	}
	return nil
}

// writableByOthers is the mask of the group and world write permission bits.
const writableByOthers = 0o022

func (x *examination) checkDataDir() []complaint {
	i := slices.IndexFunc(x.machine.Folders, func(f survey.Folder) bool { return f.Path == x.dataDir })
	if i < 0 {
		return nil
	}
	f := x.machine.Folders[i]
	var out []complaint
	if f.Kind == "tmpfs" || f.Kind == "ramfs" {
		out = append(out, warn("use a data directory on persistent storage", "the state is stored in memory (%s is on %s): networks are lost on reboot", f.Path, f.Kind))
	}
	if f.Mode&writableByOthers != 0 {
		out = append(out, wrong(shellcmd.Line("chmod 0700", f.Path), "directory %q is writable by other users (mode %#o): they could control what the daemon does as root", f.Path, f.Mode))
	}
	return out
}
