package cni

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/httpapi"
)

func errNoAttachment(c *configuration) error {
	return fail(types.ErrUnknownContainer, "container %q: has no interface %q in network %q; run ADD first", c.attachment.container, c.attachment.ifname, c.network.Name)
}

func errElsewhere(c *configuration, network string) error {
	return fail(types.ErrUnknownContainer, "container %q: has its interface %q in network %q, and not in %q; DEL and ADD move it", c.attachment.container, c.attachment.ifname, network, c.network.Name)
}

// check implements CHECK. It compares prevResult with the stored endpoint, and the stored endpoint with the kernel
// state.
func (b *backend) check(ctx context.Context) error {
	c := b.conf
	if c.previous == nil {
		return invalid("key \"prevResult\": is missing for CHECK")
	}
	ep, err := b.endpoint(ctx, c.attachment.key())
	switch {
	case err != nil:
		return err
	case ep == nil || ep.SandboxID == "":
		return errNoAttachment(c)
	case ep.Network != c.network.Name && ep.NetworkID != c.network.Name:
		return errElsewhere(c, ep.Network)
	}
	report, err := b.repair(ctx, url.Values{"dry-run": {"true"}, "sandbox": {ep.SandboxID}})
	if err != nil {
		return err
	}
	differences := report.Errors
	for _, difference := range report.Differences {
		differences = append(differences, difference.Changes...)
	}
	if err := c.agree(ep); err != nil {
		return err
	}
	differences = slices.DeleteFunc(differences, tolerated)
	if len(differences) > 0 {
		wrong := types.NewError(codeNotAsMade, fmt.Sprintf("container %q, interface %q: has changed since it was created", c.attachment.container, c.attachment.ifname), "")
		wrong.Details = "fix: " + strings.Join(differences, "; ")
		return wrong
	}
	return nil
}

// codeNotAsMade is the error code with which CHECK reports a changed attachment.
const codeNotAsMade = 105

// tolerated reports whether a later plugin in the chain may have caused a difference: a changed MTU, MAC address,
// bandwidth limit or sysctl. Detaching the link from its bridge is not tolerated.
func tolerated(change string) bool {
	if _, cause, _ := strings.Cut(change, "(changed: "); strings.Contains(cause, "master") {
		return false
	}
	return slices.ContainsFunc([]string{": update link ", ": raise link ", " limit ", ": write sysctl "}, func(words string) bool { return strings.Contains(change, words) })
}

// agree checks that prevResult lists the endpoint's interface and addresses. Any other entries belong to other plugins.
func (c *configuration) agree(is *httpapi.Endpoint) error {
	at := c.attachment
	missing := func(what string) error {
		return types.NewError(codeNotAsMade, fmt.Sprintf("key \"prevResult\": container %q, interface %q: has no %s", at.container, at.ifname, what), "")
	}
	index := -1
	for i, link := range c.previous.Interfaces {
		if link.Name == at.ifname && link.Sandbox != "" {
			index = i
		}
	}
	if index < 0 {
		return missing("such interface")
	}
	for _, address := range is.Addresses {
		listed := false
		for _, ip := range c.previous.IPs {
			own := ip.Interface == nil || *ip.Interface == index
			listed = listed || (own && ip.Address.String() == address.String())
		}
		if !listed {
			return missing("address " + address.String())
		}
	}
	return nil
}
