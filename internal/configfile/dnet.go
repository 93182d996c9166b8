package configfile

import (
	"fmt"
	"log/slog"
	"math/bits"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// Values of Dnet.LogFormat.
const (
	LogText = "text"
	LogJSON = "json"
)

// maxBridgeName is the longest name of a link, IFNAMSIZ less its zero byte.
const maxBridgeName = 15

// maxPluginName leaves room for the folder in the path of the plugin's socket.
const maxPluginName = 64

func validPluginName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
	return len(name) <= maxPluginName && name[0] != '.' && !strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(letters, r) })
}

// Dnet configures the daemon dnet. In the zero value each setting is the daemon's
// default.
type Dnet struct {
	// Hosts are where to listen: unix:///path, tcp://address:port or fd://. Empty means
	// the daemon's socket, or the sockets that systemd has opened.
	Hosts []string
	// SocketGroup is the group, by name or number, that may use Unix sockets besides
	// root. Empty means none.
	SocketGroup string
	// AllowedHosts are names by which clients reach TCP sockets, besides loopback names
	// and addresses: what their Host header may say.
	AllowedHosts []string
	// TLSCACert, TLSCert and TLSKey are paths of PEM files: the authority that signs
	// certificates of clients, and the daemon's own certificate and key. All or none are
	// given.
	TLSCACert, TLSCert, TLSKey string
	// TokenFile is the path of a file with the token that clients by TCP must send; only its
	// owner may have access to it. Empty means that there is none.
	TokenFile string
	// Insecure lets the daemon listen at loopback addresses by TCP without certificates and
	// token, so that every user of the machine has root's rights there.
	Insecure bool
	// LogFormat is LogText or LogJSON; empty means LogText.
	LogFormat string
	// LogLevel is "debug", "info", "warn" or "error"; empty means "info".
	LogLevel string
	// PIDFile is a path where the process's number is written; empty means nowhere.
	PIDFile string
	// DefaultBridge is the Linux bridge of the default network; empty means "dnet0".
	DefaultBridge string
	// DefaultSubnet is the IPv4 subnet of the default network, in CIDR form. Empty
	// leaves it to the address manager.
	DefaultSubnet string
	// Plugin is the name by which a container engine on this host can use the daemon's
	// networks, as a plugin. Empty means that there is none.
	Plugin string
	// DNS is an address of the host at which the daemon answers for the names of containers; empty means
	// nowhere.
	DNS string
	// ServiceMask has the bits of connections' marks that published ports of services may use, such as "0xff000000", which is
	// also what empty means.
	ServiceMask string
	// DistrustImageLabels keeps the labels that a container has from its image from granting it anything.
	DistrustImageLabels bool
	// DefaultBindingIP is the host address for containers' published ports when neither the
	// port nor its network names one. Empty means all addresses.
	DefaultBindingIP string
	// UserlandProxy serves published ports on the IPv4 loopback through the proxy instead of
	// DNAT. Publishing a port without firewall rules requires it.
	UserlandProxy bool
	// DisableIPForwarding leaves the host's IP forwarding sysctls unchanged.
	DisableIPForwarding bool
	// DisableIPTables and DisableIP6Tables turn off filtering and NAT for the IPv4 or IPv6
	// traffic of bridge networks, with any firewall backend.
	DisableIPTables, DisableIP6Tables bool
	// NoDefaultNetwork keeps the daemon from making the default network.
	NoDefaultNetwork bool
	// ShutdownClean deletes all sandboxes, endpoints and networks at the end.
	ShutdownClean bool
	// ShutdownTimeout bounds the waiting for requests under way at the end; zero means 10
	// seconds.
	ShutdownTimeout time.Duration
	// MaxConnections bounds the connections of clients; zero means 1024.
	MaxConnections int
}

// Check returns what is wrong; elements may be nil.
func (d *Dnet) Check() Problems {
	found := Problems{
		CheckPath("CA certificate", d.TLSCACert), CheckPath("certificate", d.TLSCert),
		CheckPath("key", d.TLSKey), CheckPath("token file", d.TokenFile), CheckPath("PID file", d.PIDFile),
	}
	add := func(format string, params ...any) {
		found = append(found, fmt.Errorf(format, params...))
	}
	if given := d.TLSCACert != ""; given != (d.TLSCert != "") || given != (d.TLSKey != "") {
		add("TLS: needs all three of tlscacert, tlscert and tlskey, or none")
	}
	if d.LogFormat != "" && d.LogFormat != LogText && d.LogFormat != LogJSON {
		add("log format %q: want %q or %q", d.LogFormat, LogText, LogJSON)
	}
	if d.LogLevel != "" {
		var level slog.Level
		if err := level.UnmarshalText([]byte(d.LogLevel)); err != nil {
			add("log level %q: want debug, info, warn or error", d.LogLevel)
		}
	}
	if !ValidName(d.DefaultBridge) && d.DefaultBridge != "" || len(d.DefaultBridge) > maxBridgeName {
		add("default bridge %q: want a name of 1 to %d characters", d.DefaultBridge, maxBridgeName)
	}
	found = append(found, d.checkAddresses()...)
	if d.Plugin != "" && !validPluginName(d.Plugin) {
		add("plugin %q: want a name of 1 to %d letters, digits, '_', '-' and '.', not starting with '.'", d.Plugin, maxPluginName)
	}
	if _, err := ParseServiceMask(d.ServiceMask); err != nil {
		found = append(found, err)
	}
	if d.ShutdownTimeout < 0 {
		add("shutdown timeout %s: is negative", d.ShutdownTimeout)
	}
	if d.MaxConnections < 0 {
		add("max connections %d: is negative", d.MaxConnections)
	}
	return found
}

func (d *Dnet) checkAddresses() (found Problems) {
	if d.DefaultSubnet != "" {
		if prefix, err := netip.ParsePrefix(d.DefaultSubnet); err != nil || !prefix.Addr().Is4() {
			found = append(found, fmt.Errorf("default subnet %q: want an IPv4 subnet such as 10.20.0.0/24", d.DefaultSubnet))
		}
	}
	if d.DefaultBindingIP != "" {
		if address, err := netip.ParseAddr(d.DefaultBindingIP); err != nil || address.Zone() != "" || address.IsMulticast() {
			found = append(found, fmt.Errorf("default binding IP %q: want an address of the host without a port or zone, such as 127.0.0.1", d.DefaultBindingIP))
		}
	}
	if d.DNS != "" {
		// Who can ask there learns what containers are called, and has the host ask others.
		if address, err := netip.ParseAddr(d.DNS); err != nil || !address.IsPrivate() && !address.IsLoopback() && !address.IsLinkLocalUnicast() {
			found = append(found, fmt.Errorf("DNS address %q: want a private address of the host, such as that of a bridge", d.DNS))
		}
	}
	return found
}

// ParseServiceMask reads the text of Dnet.ServiceMask: bits side by side, of which there must be two at least. Empty is 0.
func ParseServiceMask(text string) (uint32, error) {
	if text == "" {
		return 0, nil
	}
	mask, err := strconv.ParseUint(text, 0, 32)
	inOrder := mask >> bits.TrailingZeros64(mask)
	if err != nil || inOrder < 3 || inOrder&(inOrder+1) != 0 {
		return 0, fmt.Errorf("service mask %q: want a 32-bit mask with two or more contiguous bits, such as 0xff000000", text)
	}
	return uint32(mask), nil
}
