package iptables

import (
	"errors"
	"fmt"
	"net"
	"strconv"
)

// ChainInfo identifies an iptables chain for container rules.
type ChainInfo struct {
	Name  string
	Table Table
	// HairpinMode is true if containers can reach each other's published ports through the host's addresses.
	HairpinMode bool
	IPTable     IPTable
}

// NewChain returns the named chain, creating it if it does not exist. An empty table means Filter.
func (iptable IPTable) NewChain(name string, table Table, hairpinMode bool) (*ChainInfo, error) {
	c := &ChainInfo{Name: name, Table: orFilter(table), HairpinMode: hairpinMode, IPTable: iptable}
	if name == "" {
		return nil, errors.New("make chain: it has no name")
	}
	if !iptable.ExistChain(name, c.Table) {
		if err := iptable.RawCombinedOutput("-t", string(c.Table), "-N", name); err != nil {
			return nil, fmt.Errorf("make chain %s: %w", name, err)
		}
	}
	return c, nil
}

// jump is a rule, in the given chain, that jumps to another chain.
type jump struct {
	chain string
	rule  []string
}

// jumps returns the rules that send traffic to chain c. For a chain in the nat table, they match packets addressed to
// the host. For a chain in the filter table, they match packets forwarded to the bridge.
func (c *ChainInfo) jumps(bridgeName string, hairpinMode bool) []jump {
	if c.Table == Nat {
		local := []string{"-m", "addrtype", "--dst-type", "LOCAL", "-j", c.Name}
		fromHost := local
		if !hairpinMode {
			fromHost = append([]string{"!", "--dst", c.IPTable.LoopbackByVersion()}, local...)
		}
		return []jump{{"PREROUTING", local}, {"OUTPUT", fromHost}}
	}
	return []jump{
		{"FORWARD", []string{"-o", bridgeName, "-j", c.Name}},
		{"FORWARD", []string{"-o", bridgeName, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED", "-j", "ACCEPT"}},
	}
}

// ProgramChain adds or, if enable is false, removes the rules that send a bridge's container traffic through a chain in
// the Nat or Filter table.
func (iptable IPTable) ProgramChain(c *ChainInfo, bridgeName string, hairpinMode, enable bool) error {
	if c.Name == "" {
		return errors.New("program chain: it has no name")
	}
	action := Delete
	if enable {
		action = Insert
	}
	for _, j := range c.jumps(bridgeName, hairpinMode) {
		if c.Table == Nat && enable {
			action = Append
		}
		if err := iptable.ProgramRule(c.Table, j.chain, action, j.rule); err != nil {
			return fmt.Errorf("program chain %s: %w", c.Name, err)
		}
	}
	return nil
}

// RemoveExistingChain deletes a chain and its rules. In table Nat it also deletes the rules of PREROUTING and OUTPUT that
// jump to the chain. A missing chain is not an error.
func (iptable IPTable) RemoveExistingChain(name string, table Table) error {
	c := &ChainInfo{Name: name, Table: orFilter(table), IPTable: iptable}
	if !iptable.ExistChain(name, c.Table) {
		return nil
	}
	return c.Remove()
}

// Remove deletes the chain and its rules. In table Nat it also deletes the PREROUTING and OUTPUT rules that jump to it.
// The chain must exist.
func (c *ChainInfo) Remove() error {
	if c.Table == Nat {
		for _, from := range []string{"PREROUTING", "OUTPUT"} {
			if err := c.deleteJumps(from); err != nil {
				return fmt.Errorf("remove chain %s: %w", c.Name, err)
			}
		}
	}
	for _, action := range []string{"-F", "-X"} {
		if err := c.IPTable.RawCombinedOutput("-t", string(c.Table), action, c.Name); err != nil {
			return fmt.Errorf("remove chain %s: %w", c.Name, err)
		}
	}
	return nil
}

// Forward adds or deletes the rules that forward a host port to a container. It uses the chain named c.Name in both the
// nat and the filter table. An unspecified ip, such as 0.0.0.0, means all host addresses.
func (c *ChainInfo) Forward(action Action, ip net.IP, port int, proto, destAddr string, destPort int, bridgeName string) error {
	host := ip.String()
	if len(ip) == 0 || ip.IsUnspecified() {
		host = "0/0"
		if c.IPTable.Version == IPv6 {
			host = "::/0"
		}
	}
	to := strconv.Itoa(destPort)
	translate := []string{"-p", proto, "-d", host, "--dport", strconv.Itoa(port), "-j", "DNAT", "--to-destination", net.JoinHostPort(destAddr, to)}
	if !c.HairpinMode {
		translate = append(translate, "!", "-i", bridgeName)
	}
	for _, r := range []struct {
		table Table
		jump
	}{
		{Nat, jump{c.Name, translate}},
		{Filter, jump{c.Name, []string{"!", "-i", bridgeName, "-o", bridgeName, "-p", proto, "-d", destAddr, "--dport", to, "-j", "ACCEPT"}}},
		// Hairpin NAT: masquerade a container that connects to itself through the host's address.
		{Nat, jump{"POSTROUTING", []string{"-p", proto, "-s", destAddr, "-d", destAddr, "--dport", to, "-j", "MASQUERADE"}}},
	} {
		if err := c.IPTable.ProgramRule(r.table, r.chain, action, r.rule); err != nil {
			return fmt.Errorf("forward %s port %d: %w", proto, port, err)
		}
	}
	return nil
}

// Link adds or deletes the rules that let the container at ip1 reach a port of the container at ip2 on the same bridge.
func (c *ChainInfo) Link(action Action, ip1, ip2 net.IP, port int, proto string, bridgeName string) error {
	for _, way := range []struct {
		from, to net.IP
		side     string
	}{{ip1, ip2, "--dport"}, {ip2, ip1, "--sport"}} {
		rule := []string{"-i", bridgeName, "-o", bridgeName, "-p", proto, "-s", way.from.String(), "-d", way.to.String(), way.side, strconv.Itoa(port), "-j", "ACCEPT"}
		if err := c.IPTable.ProgramRule(Filter, c.Name, action, rule); err != nil {
			return fmt.Errorf("link %s to %s: %w", ip1, ip2, err)
		}
	}
	return nil
}

// NewChain returns the named IPv4 chain, creating it if it does not exist. See IPTable.NewChain.
func NewChain(name string, table Table, hairpinMode bool) (*ChainInfo, error) {
	return IPTable{}.NewChain(name, table, hairpinMode)
}

// ProgramChain adds or removes the IPv4 rules that send a bridge's traffic through a chain. See IPTable.ProgramChain.
func ProgramChain(c *ChainInfo, bridgeName string, hairpinMode, enable bool) error {
	return IPTable{}.ProgramChain(c, bridgeName, hairpinMode, enable)
}

// RemoveExistingChain deletes an IPv4 chain and its rules. See IPTable.RemoveExistingChain.
func RemoveExistingChain(name string, table Table) error {
	return IPTable{}.RemoveExistingChain(name, table)
}
