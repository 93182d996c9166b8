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

// maxBridgeName is the maximum length of a link name: IFNAMSIZ minus the terminating zero byte.
const maxBridgeName = 15

// maxPluginName is the maximum length of a plugin name. It leaves room for the directory in the plugin's socket path.
const maxPluginName = 64

func validPluginName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
	return len(name) <= maxPluginName && name[0] != '.' && !strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(letters, r) })
}

// Dnet configures the dnet daemon. Zero fields select the defaults.
type Dnet struct {
	// Hosts are the addresses to listen on: unix:///path, tcp://address:port or fd://. Empty means the default socket,
	// or the sockets passed by systemd.
	Hosts []string
	// SocketGroup is the group, by name or number, that may use Unix sockets besides
	// root. Empty means none.
	SocketGroup string
	// AllowedHosts are the names accepted in the Host header of TCP clients, besides loopback names and addresses.
	AllowedHosts []string
	// TLSCACert, TLSCert and TLSKey are paths of PEM files: the CA that signs client certificates, and the daemon's own
	// certificate and key. Set all three or none.
	TLSCACert, TLSCert, TLSKey string
	// TokenFile is the path of a file with the token that TCP clients must send. The file must be accessible only to its
	// owner. If TokenFile is empty, no token is required.
	TokenFile string
	// Insecure allows TCP listeners on loopback addresses without TLS or a token. Every local user can then control the
	// daemon, as root can.
	Insecure bool
	// MetricsAddress is an IP address and port at which the daemon serves only /metrics, without authentication. Empty
	// disables that listener.
	MetricsAddress string
	// LogFormat is LogText or LogJSON; empty means LogText.
	LogFormat string
	// LogLevel is "debug", "info", "warn" or "error"; empty means "info".
	LogLevel string
	// PIDFile is the file to write the process ID to; empty means none.
	PIDFile string
	// DefaultBridge is the Linux bridge of the default network; empty means "dnet0".
	DefaultBridge string
	// DefaultSubnet is the IPv4 subnet of the default network, in CIDR form. If empty, the IPAM driver chooses one.
	DefaultSubnet string
	// Plugin is the name under which the daemon offers its networks as a plugin to a container engine on this host.
	// Empty disables the plugin.
	Plugin string
	// DNS is a host address on which the daemon answers DNS queries for container names. Empty disables that listener.
	DNS string
	// ServiceMask selects the connection mark bits that published service ports may use. Empty means "0xff000000".
	ServiceMask string
	// Floating names the floating addresses that this host moves to itself with a command, as at a hosting provider.
	Floating []RoutedAddress
	// DistrustImageLabels prevents labels that a container inherits from its image from granting it access in policies,
	// and hides them in the read-only Docker API. A file that omits it gets neither true nor false; see
	// File.DistrustsNewImageLabels.
	DistrustImageLabels bool
	// DockerAPI makes the daemon serve a read-only Docker API that lists the containers of all hosts. The daemon then also
	// shares all labels of this host's containers with the cluster.
	DockerAPI DockerAPI
	// DefaultBindingIP is the host address for containers' published ports when neither the
	// port nor its network names one. Empty means all addresses.
	DefaultBindingIP string
	// UserlandProxy makes the userland proxy, instead of DNAT, serve published ports on the IPv4 loopback address. It
	// must be set in order to publish ports where firewall rules are turned off.
	UserlandProxy bool
	// DisableIPForwarding leaves the host's IP forwarding sysctls unchanged.
	DisableIPForwarding bool
	// DisableIPTables and DisableIP6Tables turn off filtering and NAT for the IPv4 or IPv6
	// traffic of bridge networks, with any firewall backend.
	DisableIPTables, DisableIP6Tables bool
	// NoDefaultNetwork keeps the daemon from creating the default network.
	NoDefaultNetwork bool
	// ShutdownClean deletes all sandboxes, endpoints and networks at shutdown.
	ShutdownClean bool
	// ShutdownTimeout is how long shutdown waits for in-flight requests; zero means 10 seconds.
	ShutdownTimeout time.Duration
	// MaxConnections is the maximum number of client connections; zero means 1024.
	MaxConnections int
}

// Check validates the [dnet] settings. The returned list may contain nil errors, for checks that passed.
func (d *Dnet) Check() Problems {
	found := Problems{
		CheckPath("CA certificate", d.TLSCACert), CheckPath("certificate", d.TLSCert),
		CheckPath("key", d.TLSKey), CheckPath("token file", d.TokenFile), CheckPath("PID file", d.PIDFile), d.DockerAPI.check(),
	}
	add := func(format string, params ...any) {
		found = append(found, fmt.Errorf(format, params...))
	}
	if given := d.TLSCACert != ""; given != (d.TLSCert != "") || given != (d.TLSKey != "") {
		add("TLS: needs all three of tlscacert, tlscert and tlskey, or none")
	}
	if at, err := netip.ParseAddrPort(d.MetricsAddress); d.MetricsAddress != "" && (err != nil || at.Port() == 0) {
		add("metrics address %q: want an IP address and a port, such as 127.0.0.1:2384", d.MetricsAddress)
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
	if (!ValidName(d.DefaultBridge) && d.DefaultBridge != "") || len(d.DefaultBridge) > maxBridgeName {
		add("default bridge %q: want a name of 1 to %d characters", d.DefaultBridge, maxBridgeName)
	}
	found = append(found, d.checkAddresses()...)
	if d.Plugin != "" && !validPluginName(d.Plugin) {
		add("plugin %q: want a name of 1 to %d letters, digits, '_', '-' and '.', not starting with '.'", d.Plugin, maxPluginName)
	}
	if _, err := ParseServiceMask(d.ServiceMask); err != nil {
		found = append(found, err)
	}
	if _, err := ParseRouted(d.Floating); err != nil {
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
		// Refuse public addresses: anyone who reaches the listener can learn container names and use the host as a DNS
		// forwarder.
		if address, err := netip.ParseAddr(d.DNS); err != nil || (!address.IsPrivate() && !address.IsLoopback() && !address.IsLinkLocalUnicast()) {
			found = append(found, fmt.Errorf("DNS address %q: want a private address of the host, such as that of a bridge", d.DNS))
		}
	}
	return found
}

// ParseServiceMask parses Dnet.ServiceMask, which must have at least two bits set, all contiguous. It returns 0 for an
// empty text.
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
