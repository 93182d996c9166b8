package iptables

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// Action is the iptables flag that adds or deletes a rule.
type Action string

// Values of Action, the iptables flag that adds or deletes a rule.
const (
	// Append adds a rule at the end of its chain.
	Append Action = "-A"
	// Delete removes a rule from its chain.
	Delete Action = "-D"
	// Insert adds a rule at the start of its chain.
	Insert Action = "-I"
)

// Policy is a chain's default verdict, for packets that match no rule.
type Policy string

// Values of Policy, a chain's default verdict.
const (
	// Drop discards the packet.
	Drop Policy = "DROP"
	// Accept lets the packet pass.
	Accept Policy = "ACCEPT"
)

// Table is the name of an iptables table.
type Table string

// Names of the iptables tables.
const (
	// Nat is the table for address translation.
	Nat Table = "nat"
	// Filter is the table that accepts or drops packets.
	Filter Table = "filter"
	// Mangle is the table that modifies packets.
	Mangle Table = "mangle"
)

// IPVersion is a version of IP.
type IPVersion string

// Versions of IP.
const (
	// IPv4 selects iptables.
	IPv4 IPVersion = "IPV4"
	// IPv6 selects ip6tables.
	IPv6 IPVersion = "IPV6"
)

// ErrIptablesNotFound is returned if the iptables executable is not installed.
var ErrIptablesNotFound = errors.New("iptables not found: install it")

// ChainError is the error for a chain that cannot be changed.
type ChainError struct {
	Chain string
	// Output is the output of the failed iptables command.
	Output []byte
}

// Error implements error.
func (e ChainError) Error() string {
	return fmt.Sprintf("chain %s: %s", e.Chain, strings.TrimSpace(string(e.Output)))
}

// IPTable runs iptables or ip6tables, depending on Version. The zero value is for IPv4.
type IPTable struct{ Version IPVersion }

// GetIptable returns the IPTable for an IP version.
func GetIptable(version IPVersion) *IPTable { return &IPTable{Version: version} }

func (iptable IPTable) program() string {
	if iptable.Version == IPv6 {
		return "ip6tables"
	}
	return "iptables"
}

// LoopbackByVersion returns the loopback range of the table's IP version: "127.0.0.0/8" or "::1/128".
func (iptable IPTable) LoopbackByVersion() string {
	if iptable.Version == IPv6 {
		return "::1/128"
	}
	return "127.0.0.0/8"
}

// Raw runs iptables with args and returns its combined output. It waits for the xtables lock.
func (iptable IPTable) Raw(args ...string) ([]byte, error) {
	path, err := exec.LookPath(iptable.program())
	if err != nil {
		return nil, ErrIptablesNotFound
	}
	output, err := exec.Command(path, append([]string{"--wait"}, args...)...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %s (%w)", iptable.program(), strings.Join(args, " "), strings.TrimSpace(string(output)), err)
	}
	return output, nil
}

// RawCombinedOutput is like Raw, but treats any output as an error.
func (iptable IPTable) RawCombinedOutput(args ...string) error {
	output, err := iptable.Raw(args...)
	if err == nil && len(output) > 0 {
		err = fmt.Errorf("%s %s: %s", iptable.program(), strings.Join(args, " "), strings.TrimSpace(string(output)))
	}
	return err
}

// RawCombinedOutputNative is the same as RawCombinedOutput, because neither goes through firewalld.
func (iptable IPTable) RawCombinedOutputNative(args ...string) error {
	return iptable.RawCombinedOutput(args...)
}

// Exists reports whether the chain contains the given rule. If table is empty, the Filter table is used.
func (iptable IPTable) Exists(table Table, chain string, rule ...string) bool {
	_, err := iptable.Raw(append([]string{"-t", string(orFilter(table)), "-C", chain}, rule...)...)
	return err == nil
}

// ExistsNative is the same as Exists, because neither goes through firewalld.
func (iptable IPTable) ExistsNative(table Table, chain string, rule ...string) bool {
	return iptable.Exists(table, chain, rule...)
}

func orFilter(table Table) Table {
	if table == "" {
		return Filter
	}
	return table
}

// ExistChain reports whether a table has a chain.
func (iptable IPTable) ExistChain(chain string, table Table) bool {
	_, err := iptable.Raw("-t", string(orFilter(table)), "-S", chain)
	return err == nil
}

// ProgramRule applies action to a rule idempotently: it adds the rule only if it is missing, and deletes it only if it
// exists.
func (iptable IPTable) ProgramRule(table Table, chain string, action Action, args []string) error {
	if iptable.Exists(table, chain, args...) != (action == Delete) {
		return nil
	}
	return iptable.RawCombinedOutput(slices.Concat([]string{"-t", string(orFilter(table)), string(action), chain}, args)...)
}

// SetDefaultPolicy sets the policy of a built-in chain, such as FORWARD.
func (iptable IPTable) SetDefaultPolicy(table Table, chain string, policy Policy) error {
	return iptable.RawCombinedOutput("-t", string(orFilter(table)), "-P", chain, string(policy))
}

// AddReturnRule appends a RETURN rule to a chain in the Filter table, unless it already has one.
func (iptable IPTable) AddReturnRule(chain string) error {
	return iptable.ProgramRule(Filter, chain, Append, []string{"-j", "RETURN"})
}

// EnsureJumpRule makes a jump to toChain the first rule of fromChain, in the Filter table.
func (iptable IPTable) EnsureJumpRule(fromChain, toChain string) error {
	jump := []string{"-j", toChain}
	if err := iptable.ProgramRule(Filter, fromChain, Delete, jump); err != nil {
		return err
	}
	return iptable.ProgramRule(Filter, fromChain, Insert, jump)
}

// The remaining functions are the legacy IPv4 shorthands.

// Raw runs iptables (IPv4) with args and returns its combined output. See IPTable.Raw.
func Raw(args ...string) ([]byte, error) { return IPTable{}.Raw(args...) }

// RawCombinedOutput runs iptables (IPv4) with args, and treats any output as an error.
func RawCombinedOutput(args ...string) error { return IPTable{}.RawCombinedOutput(args...) }

// RawCombinedOutputNative runs iptables (IPv4) with args, and treats any output as an error, just as RawCombinedOutput
// does.
func RawCombinedOutputNative(args ...string) error { return IPTable{}.RawCombinedOutputNative(args...) }

// Exists reports whether an IPv4 chain contains the given rule. If table is empty, the Filter table is used.
func Exists(table Table, chain string, rule ...string) bool {
	return IPTable{}.Exists(table, chain, rule...)
}

// ExistsNative reports whether an IPv4 chain has a rule, just as Exists does.
func ExistsNative(table Table, chain string, rule ...string) bool {
	return IPTable{}.ExistsNative(table, chain, rule...)
}

// ExistChain reports whether an IPv4 table has a chain.
func ExistChain(chain string, table Table) bool { return IPTable{}.ExistChain(chain, table) }

// ProgramRule applies action to an IPv4 rule idempotently. Append and Insert add the rule only if it is missing. Delete
// removes the rule only if it exists.
func ProgramRule(table Table, chain string, action Action, args []string) error {
	return IPTable{}.ProgramRule(table, chain, action, args)
}

// SetDefaultPolicy sets the policy of a built-in IPv4 chain, such as FORWARD.
func SetDefaultPolicy(table Table, chain string, policy Policy) error {
	return IPTable{}.SetDefaultPolicy(table, chain, policy)
}

// GetVersion returns the version of the iptables executable, such as 1, 8, 9 for v1.8.9.
func GetVersion() (major, minor, micro int, err error) {
	output, err := Raw("--version")
	if err != nil {
		return 0, 0, 0, err
	}
	_, text, _ := strings.Cut(string(output), " v")
	if _, err := fmt.Sscanf(text, "%d.%d.%d", &major, &minor, &micro); err != nil {
		return 0, 0, 0, fmt.Errorf("iptables --version: %q has no version", output)
	}
	return major, minor, micro, nil
}
