// Package apiconn holds what the daemon's clients share: parsing its address, and explaining connection errors. It has
// few imports, since some clients are started once per container.
package apiconn

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// The daemon's default address, and the default host and port for an address such as "tcp://".
const (
	DefaultAddress = "unix:///run/libnetwork/dnet.sock"
	DefaultHost    = "127.0.0.1"
	DefaultPort    = "2385"
)

// Tunneled is the Network of a daemon whose Unix socket is on another machine. Such a Place has no Target.
const Tunneled = "tunneled"

// Place is a daemon's parsed address.
type Place struct {
	// Address is the original text, for messages.
	Address string
	// Network is "unix", "tcp" or Tunneled. Target is the socket's path, or host:port.
	Network, Target string
}

// Parse parses unix:///path, or tcp://host:port, in which host and port are optional. An empty address means
// DefaultAddress.
func Parse(address string) (Place, error) {
	if address == "" {
		address = DefaultAddress
	}
	p, err := parse(address)
	if err != nil {
		return p, cnm.E(fmt.Sprintf("daemon's address %q", address), cnm.Invalid, err)
	}
	return p, nil
}

func parse(address string) (Place, error) {
	scheme, rest, found := strings.Cut(address, "://")
	if !found {
		return Place{}, errors.New("want unix:///path or tcp://host:port")
	}
	switch scheme {
	case "unix":
		if !strings.HasPrefix(rest, "/") {
			return Place{}, errors.New("the path of a Unix socket starts with a slash, as in " + DefaultAddress)
		}
		return Place{address, scheme, rest}, nil
	case "tcp":
		hostPort, err := completeHost(strings.TrimSuffix(rest, "/"))
		return Place{address, scheme, hostPort}, err
	}
	return Place{}, fmt.Errorf("scheme %q: want unix or tcp", scheme)
}

// completeHost fills in the default host and port in host:port, and validates both.
func completeHost(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), ""
		if strings.Contains(host, ":") && net.ParseIP(host) == nil {
			return "", err
		}
	}
	if host == "" {
		host = DefaultHost
	}
	if port == "" {
		port = DefaultPort
	}
	if strings.ContainsAny(host, "/?#@ ") {
		return "", fmt.Errorf("host %q: want a name or an address", host)
	}
	if number, err := net.LookupPort("tcp", port); err != nil || number == 0 || strings.Trim(port, "0123456789") != "" {
		return "", fmt.Errorf("port %q: want a number from 1 to 65535", port)
	}
	return net.JoinHostPort(host, port), nil
}

// Escape escapes a URL path segment. It also escapes "." and "..", so that they are not resolved as relative steps.
func Escape(element string) string {
	if strings.Trim(element, ".") == "" {
		return strings.ReplaceAll(element, ".", "%2E")
	}
	return url.PathEscape(element)
}
