package iptables

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Redirect describes DNAT rules within a namespace that send traffic for Address:Port to other ports of the same
// address. The fields UDP and TCP hold those ports. A server can thus answer on Port without binding it, so other
// processes remain free to bind Port on the wildcard address.
type Redirect struct {
	// Variant selects the iptables variant, as in [Options].
	Variant string
	// Chain is the name of the chain that has the rules.
	Chain   string
	Address netip.Addr
	Port    uint16
	// UDP and TCP are the ports that the server listens on.
	UDP, TCP uint16
}

// Apply installs the rules in the calling thread's namespace, replacing earlier ones. It runs two subprocesses, or one
// if the rules are already in place.
func (r Redirect) Apply(ctx context.Context) error {
	p, err := find(familyOf(false), r.Variant)
	if err != nil {
		return cnm.E("redirect "+r.Address.String(), cnm.Unsupported, err)
	}
	saved, err := execute(ctx, "", (*exec.Cmd).Run, p.save, "-t", tableNAT)
	if err != nil {
		return err
	}
	script := fmt.Sprintf("*nat\n:%s - [0:0]\n", r.Chain)
	jump := "OUTPUT -j " + r.Chain
	there := strings.Contains(saved, "-A "+jump+"\n")
	if !there {
		script += "-I " + jump + "\n"
	}
	for protocol, port := range map[string]uint16{"udp": r.UDP, "tcp": r.TCP} {
		rule := fmt.Sprintf("-A %s -d %s/32 -p %s -m %s --dport %d -j DNAT --to-destination %s:%d\n",
			r.Chain, r.Address, protocol, protocol, r.Port, r.Address, port)
		script += rule
		there = there && strings.Contains(saved, rule)
	}
	if there {
		return nil
	}
	_, err = execute(ctx, script+"COMMIT\n", (*exec.Cmd).Run, p.restore, "--noflush", "--wait="+lockSeconds)
	return err
}
