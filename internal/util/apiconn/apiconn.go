// Package apiconn has what clients of the daemon have in common: where it is, and what an error on the
// way to it means. It imports little, since some of them are started for each container.
package apiconn

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Where a daemon listens unless it is told otherwise: DefaultAddress, and the host and port that an
// address such as "tcp://" leaves out.
const (
	DefaultAddress = "unix:///run/libnetwork/dnet.sock"
	DefaultHost    = "127.0.0.1"
	DefaultPort    = "2385"
)

// Place is where a daemon listens.
type Place struct {
	// Address is as it was given, for messages.
	Address string
	// Network is "unix" or "tcp", and Target the path of a socket, or host:port.
	Network, Target string
}

// Parse reads an address: unix:///path, or tcp://host:port, where host and port may be left out. An
// empty one is DefaultAddress.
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

// completeHost adds what is left out of host:port.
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

// Escape returns an element of a path as it is sent. "." and ".." are not taken for steps in the path.
func Escape(element string) string {
	if strings.Trim(element, ".") == "" {
		return strings.ReplaceAll(element, ".", "%2E")
	}
	return url.PathEscape(element)
}
