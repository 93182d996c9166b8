package iptables

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/docker/libnetwork/internal/kernel/firewalld"
)

// IPV is firewalld's name for a rule family, which selects iptables, ip6tables or ebtables.
type IPV string

// Rule families.
const (
	// Iptables selects iptables, for IPv4.
	Iptables IPV = "ipv4"
	// IP6Tables selects ip6tables, for IPv6.
	IP6Tables IPV = "ipv6"
	// Ebtables selects ebtables, for Ethernet.
	Ebtables IPV = "eb"
)

// daemon holds the firewalld client, set by FirewalldInit, and the OnReloaded callbacks.
var daemon struct {
	sync.Mutex
	client    *firewalld.Client
	callbacks []func()
}

// FirewalldInit connects to firewalld, and watches for reloads in order to run the OnReloaded callbacks. It returns an
// error if firewalld does not answer or refuses the connection. It succeeds on a host where firewalld is not running.
func FirewalldInit() error {
	daemon.Lock()
	defer daemon.Unlock()
	if daemon.client != nil {
		return nil
	}
	client, err := firewalld.Open(context.Background(), firewalld.Options{Log: slog.Default()})
	if err != nil {
		return fmt.Errorf("firewalld: %w", err)
	}
	daemon.client = client
	go func() {
		for range client.Reloaded() {
			daemon.Lock()
			callbacks := daemon.callbacks
			daemon.Unlock()
			for _, callback := range callbacks {
				callback()
			}
		}
	}()
	return nil
}

// OnReloaded registers a callback to run whenever firewalld starts or reloads, which may flush other programs' rules.
// It requires FirewalldInit.
func OnReloaded(callback func()) {
	daemon.Lock()
	defer daemon.Unlock()
	daemon.callbacks = append(daemon.callbacks, callback)
}

// zone calls the given function with the firewalld client. It does nothing if FirewalldInit has not yet set up the
// client.
func zone(do func(*firewalld.Client) error) error {
	daemon.Lock()
	client := daemon.client
	daemon.Unlock()
	if client == nil {
		return nil
	}
	return do(client)
}

// AddInterfaceFirewalld tells firewalld to allow traffic to and from a bridge. It does nothing without firewalld.
func AddInterfaceFirewalld(intf string) error {
	return zone(func(c *firewalld.Client) error { return c.Add(context.Background(), intf) })
}

// DelInterfaceFirewalld undoes AddInterfaceFirewalld.
func DelInterfaceFirewalld(intf string) error {
	return zone(func(c *firewalld.Client) error { return c.Remove(context.Background(), intf) })
}

// Passthrough runs iptables or ip6tables directly, like IPTable.Raw. Unlike the legacy library it does not go through
// firewalld, which has deprecated that interface.
func Passthrough(ipv IPV, args ...string) ([]byte, error) {
	switch ipv {
	case Iptables:
		return IPTable{Version: IPv4}.Raw(args...)
	case IP6Tables:
		return IPTable{Version: IPv6}.Raw(args...)
	}
	return nil, fmt.Errorf("run program of %q: there are %q and %q", ipv, Iptables, IP6Tables)
}
