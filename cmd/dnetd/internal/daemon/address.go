package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// defaultTCP is the listen address used for a bare "tcp://".
const defaultTCP = "127.0.0.1:2385"

// maxSocketPath is the longest path of a Unix socket: the size of sun_path in unix(7), without the NUL.
const maxSocketPath = 107

// network is the scheme of a listen address.
type network string

const (
	unixNetwork network = "unix"
	tcpNetwork  network = "tcp"
	// activated stands for the sockets passed by systemd.
	activated network = "fd"
)

// address is a listen address of the API.
type address struct {
	network network
	// where is the path of a Unix socket, or the host and port.
	where string
	// loopback is true if only this machine can reach the address.
	loopback bool
}

// String returns the address in the form that parseAddress reads.
func (a address) String() string { return string(a.network) + "://" + a.where }

// parseAddress reads unix:///path, tcp://[address][:port] and fd://.
func parseAddress(text string) (address, error) {
	scheme, rest, found := strings.Cut(text, "://")
	fail := func(format string, params ...any) (address, error) {
		return address{}, cnm.E(fmt.Sprintf("host %q", text), cnm.Invalid, fmt.Errorf(format, params...))
	}
	switch {
	case !found:
		return fail("want unix:///path, tcp://address:port or fd://")
	case scheme == string(activated) && rest == "":
		return address{network: activated}, nil
	case scheme == string(activated):
		return fail("fd:// stands for all sockets of systemd, and takes no name")
	case scheme == string(unixNetwork):
		if !filepath.IsAbs(rest) || filepath.Clean(rest) != rest {
			return fail("want an absolute path in its shortest form, as in %s", settings.DefaultHost)
		}
		if len(rest) > maxSocketPath {
			return fail("the path has %d bytes; the limit for a socket is %d", len(rest), maxSocketPath)
		}
		return address{network: unixNetwork, where: rest, loopback: true}, nil
	case scheme == string(tcpNetwork):
		a, err := parseTCP(rest)
		if err != nil {
			return fail("%w", err)
		}
		return a, nil
	}
	return fail("scheme %q: want unix, tcp or fd", scheme)
}

func parseTCP(rest string) (address, error) {
	if rest == "" {
		rest = defaultTCP
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		return address{}, errors.New("want an address and a port, as in tcp://" + defaultTCP)
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || strconv.FormatUint(number, 10) != port {
		return address{}, fmt.Errorf("port %q: want a number from 0 to 65535", port)
	}
	a := address{network: tcpNetwork, where: rest}
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "localhost":
		a.where, a.loopback = net.JoinHostPort("127.0.0.1", port), true
	case host == "":
	case err != nil:
		return address{}, fmt.Errorf("%q: want an IP address or localhost", host)
	default:
		a.loopback = ip.Unmap().IsLoopback()
	}
	return a, nil
}

// parseAddresses parses the listen addresses. It refuses duplicates, and TCP addresses that lack the required authentication.
func parseAddresses(hosts []string, guarded protection) ([]address, error) {
	var all []address
	seen := make(map[address]bool)
	for _, host := range hosts {
		a, err := parseAddress(host)
		if err != nil {
			return nil, err
		}
		if a.network == tcpNetwork {
			if err := guarded.check(a.String(), a.loopback); err != nil {
				return nil, err
			}
		}
		if seen[a] {
			return nil, cnm.E(fmt.Sprintf("host %q", host), cnm.Invalid, errors.New("is given twice"))
		}
		seen[a] = true
		all = append(all, a)
	}
	return all, nil
}

// protection describes how clients of the API's TCP listeners must authenticate. An API client effectively has root
// privileges. Unix sockets are protected by their file mode instead.
type protection struct {
	certificates, token bool
	// insecure explicitly allows unauthenticated clients.
	insecure bool
}

func protectionOf(d *configfile.Dnet) protection {
	return protection{certificates: d.TLSCert != "", token: d.TokenFile != "", insecure: d.Insecure}
}

// none reports whether clients need no authentication.
func (p protection) none() bool { return !p.certificates && !p.token }

// warn logs a warning if an address accepts unauthenticated clients.
func (p protection) warn(log *slog.Logger, where string) {
	if p.none() {
		log.Warn("EVERY USER OF THIS MACHINE IS ROOT BY THIS ADDRESS: a client needs no certificate and no token, "+
			"and can change and delete all networks, enter other namespaces, publish ports, and write files as root; "+
			"configure a tokenfile, or certificates, in place of insecure", "at", where)
	}
}

// check returns an error if p is too weak to protect a TCP listener on the given address. Client certificates are
// always sufficient. A token is sufficient only on loopback, because elsewhere it could be intercepted.
func (p protection) check(where string, loopback bool) error {
	reason := ""
	switch {
	case p.certificates:
	case !loopback:
		reason = "other machines can reach it, and a client is root here: give tlscacert, tlscert and tlskey, or listen at a loopback address"
	case p.none() && !p.insecure:
		reason = "every user of this machine can reach it, and a client is root here: name a tokenfile, or give tlscacert, tlscert and tlskey, or set insecure if all users may be root"
	}
	if reason == "" {
		return nil
	}
	return cnm.E("listen at "+where, cnm.Forbidden, errors.New(reason))
}
