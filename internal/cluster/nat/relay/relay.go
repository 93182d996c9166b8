// Package relay has the code shared by the daemon and dnet-relay. It reads and writes dnet-relay's configuration file,
// and starts and stops that program.
//
// On each host, dnet-relay gives every relayed path a loopback address, which WireGuard uses as the peer's endpoint.
// dnet-relay forwards WireGuard's packets, still encrypted, to a TURN server (RFC 8656). The TURN server is another
// instance of dnet-relay, on a host that accepts inbound connections.
package relay

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/singleton"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

const (
	// Port is the port on which a relay server listens, for both UDP and TLS.
	Port = 2389
	// LocalPort is the UDP port on which dnet-relay receives WireGuard's packets, at each relayed path's loopback address.
	LocalPort = 2391
	// Overhead is the number of bytes that relaying adds to a packet: the TURN channel header plus dnet-relay's header.
	Overhead = 16

	program = "dnet-relay"
	version = 1
)

// HostID is the short form of a host's ID that is used in packets.
type HostID [8]byte

// IDOf returns the HostID for an engine ID.
func IDOf(node string) HostID {
	sum := sha256.Sum256([]byte(node))
	return HostID(sum[:8])
}

// Config is the configuration file of dnet-relay.
type Config struct {
	Version int `json:"version"`
	// Node is this host's ID.
	Node string `json:"node"`
	// Membership is the directory with this host's certificate.
	Membership string `json:"membership"`
	// Listen has the addresses at which this host runs a relay server.
	Listen []netip.Addr `json:"listen,omitempty"`
	// Passwords maps a host ID to the password with which that host logs in to this host's relay server.
	Passwords map[string]string `json:"passwords,omitempty"`
	// Servers are the relay servers that this host uses, by host ID.
	Servers map[string]Server `json:"servers,omitempty"`
	// Routes are the paths through those servers, by the loopback address that WireGuard sends to.
	Routes map[netip.Addr]Route `json:"routes,omitempty"`
}

// Server describes how to connect to a relay server.
type Server struct {
	// Name identifies the server in TLS: it is the IP address that the server's certificate was issued for.
	Name netip.Addr `json:"name"`
	// Addresses are the addresses at which to try to reach the server.
	Addresses []netip.Addr `json:"addresses"`
	Password  string       `json:"password"`
}

// Route is a path through a relay server to a WireGuard port of another host.
type Route struct {
	Server string `json:"server"`
	Node   string `json:"node"`
	Port   uint16 `json:"port"`
}

// Directory is the path of the run-time directory that holds dnet-relay's configuration and log.
type Directory string

// File returns the path of dnet-relay's configuration file.
func (d Directory) File() string { return filepath.Join(string(d), "config.json") }

func (d Directory) log() string { return filepath.Join(string(d), "log") }

// Read reads dnet-relay's configuration file, and checks its version.
func (d Directory) Read() (*Config, error) {
	text, err := os.ReadFile(d.File())
	if err != nil {
		return nil, err
	}
	c := new(Config)
	err = json.Unmarshal(text, c)
	if err := errors.Join(cnm.CheckVersion(c.Version, version), err); err != nil {
		return nil, fmt.Errorf("%s: %w", d.File(), err)
	}
	return c, nil
}

// Write atomically replaces dnet-relay's configuration file, unless its content is unchanged.
func (d Directory) Write(c Config) error {
	c.Version = version
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if before, _ := os.ReadFile(d.File()); bytes.Equal(before, text) {
		return nil
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(d.File(), text, 0o600)
}

// Start starts dnet-relay unless it is already running. It also reports any earlier problem that dnet-relay has logged:
// if the log file is not empty when Start is called, its first line is returned as an error.
func (d Directory) Start() error {
	complaint, _ := os.ReadFile(d.log())
	err := singleton.Start(d.log(), func() (*exec.Cmd, error) {
		own, err := os.Executable()
		if err != nil {
			return nil, err
		}
		path, err := exec.LookPath(filepath.Join(filepath.Dir(own), program))
		if err != nil {
			return nil, fmt.Errorf("%s is not in %s; install it beside dnetd", program, filepath.Dir(own))
		}
		return exec.Command(path, string(d)), nil
	})
	if line, _, _ := strings.Cut(string(complaint), "\n"); err == nil && line != "" {
		return errors.New(line)
	}
	return err
}

// Stop ends dnet-relay, by deleting its configuration.
func (d Directory) Stop() error {
	if err := os.Remove(d.File()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
