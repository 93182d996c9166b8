package remotestore

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// DefaultPrefix is the key prefix used if a store's address has none.
const DefaultPrefix = "libnetwork"

// Limits on a store's address: the maximum number of servers, and the maximum length of the key prefix in bytes. A
// cluster with more servers would be too slow to reach consensus.
const (
	maxServers = 64
	maxPrefix  = 256
)

// Address is the parsed address of a store: its servers and key prefix.
type Address struct {
	// Servers has at least one server, as host:port.
	Servers []string
	// Prefix starts all keys; it is not empty, and has no slash at either end.
	Prefix string
}

// String returns the address in the form that ParseAddress reads.
func (a Address) String() string { return strings.Join(a.Servers, ",") + "/" + a.Prefix }

// ParseAddress parses "host:port,host:port/prefix". Servers without a port get the given port, and the prefix defaults
// to DefaultPrefix. Malformed input is an Invalid error.
func ParseAddress(text string, port int) (Address, error) {
	text = strings.TrimSpace(text)
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		return Address{}, cnm.E("", cnm.Invalid, fmt.Errorf(
			"address %q: must not start with a scheme; write %q, and set TLS for an encrypted connection", scheme+"://...", rest))
	}
	servers, prefix, _ := strings.Cut(text, "/")
	out := Address{Prefix: strings.Trim(prefix, "/")}
	if out.Prefix == "" {
		out.Prefix = DefaultPrefix
	}
	if err := checkPrefix(out.Prefix); err != nil {
		return Address{}, cnm.E("", cnm.Invalid, fmt.Errorf("address %q: prefix %q: %w", text, out.Prefix, err))
	}
	for server := range strings.SplitSeq(servers, ",") {
		server, err := withPort(strings.TrimSpace(server), port)
		if err != nil {
			return Address{}, cnm.E("", cnm.Invalid, fmt.Errorf("address %q: %w; write host:port, or several with commas between", text, err))
		}
		out.Servers = append(out.Servers, server)
		if len(out.Servers) > maxServers {
			return Address{}, cnm.E("", cnm.Invalid, fmt.Errorf("address: names more than %d servers", maxServers))
		}
	}
	return out, nil
}

// checkPrefix rejects a prefix that any of the supported servers would not accept in a path.
func checkPrefix(prefix string) error {
	if len(prefix) > maxPrefix {
		return fmt.Errorf("is longer than %d bytes", maxPrefix)
	}
	for element := range strings.SplitSeq(prefix, "/") {
		if element == "" || strings.Trim(element, ".") == "" {
			return fmt.Errorf("element %q is not a valid name", element)
		}
	}
	for _, r := range prefix {
		letter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
		if !letter && (r < '0' || r > '9') && !strings.ContainsRune("-_./", r) {
			return fmt.Errorf("has %q; use letters, digits, dots, dashes, underlines and slashes", r)
		}
	}
	return nil
}

func withPort(server string, port int) (string, error) {
	host, given, err := net.SplitHostPort(server)
	if err != nil { // there is no port
		host, given = strings.TrimSuffix(strings.TrimPrefix(server, "["), "]"), strconv.Itoa(port)
		if strings.Contains(host, ":") && net.ParseIP(host) == nil {
			return "", fmt.Errorf("server %q: is not host:port", server)
		}
	}
	if host == "" {
		return "", errors.New("names no server")
	}
	if strings.ContainsAny(host, " \t\r\n@?#%[]") {
		return "", fmt.Errorf("server %q: is not a valid host name", server)
	}
	if n, err := strconv.ParseUint(given, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("server %q: port %q is not from 1 to 65535", server, given)
	}
	return net.JoinHostPort(host, given), nil
}
