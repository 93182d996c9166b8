package cni

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// static holds an "ipam" block in the format of the CNI static plugin.
type static struct {
	// addresses are the container's addresses, unless the runtime asks for others.
	addresses []netip.Prefix
	dns       types.DNS
}

// decodeStatic decodes an "ipam" block of type "static", and returns the subnets of its addresses. If the block lists no addresses, it
// uses the ones that the runtime passes. The parameter o is the whole configuration.
func (c *configuration) decodeStatic(o, block *object, r *request) (out []subnet) {
	dns := block.child("dns")
	c.static = &static{dns: takeDNS(dns, "nameservers")}
	err := dns.done()
	var texts []json.RawMessage
	block.take("addresses", &texts)
	entries := make([]setting.StaticAddress, len(texts))
	for i, text := range texts {
		entry, wrong := newObject(block.path+"addresses.", text)
		if wrong == nil {
			entry.take("address", &entries[i].Address)
			entry.take("gateway", &entries[i].Gateway)
			wrong = entry.done()
		}
		err = cmp.Or(err, wrong)
	}
	if err != nil {
		block.errs = append(block.errs, err)
		return nil
	}
	if len(entries) == 0 {
		entries = passedAddresses(o, r)
	}
	if c.static.addresses, err = setting.ParseStatic(entries); err != nil {
		block.errs = append(block.errs, invalid("static IPAM: %s", err))
	} else if len(entries) == 0 && r.command == commandAdd {
		block.errs = append(block.errs, invalid(`static IPAM: no address; give one in "ipam.addresses", or by the capability "ips"`))
	}
	for i, p := range c.static.addresses {
		s := subnet{Subnet: p.Masked().String(), Gateway: entries[i].Gateway}
		// Claim only this one address, because other machines may use the rest of the subnet. Skip that if the network has a name of its
		// own: several CNI configuration lists may then share it, and must agree on its range.
		if len(texts) > 0 && c.network.Name == c.name {
			s.Range = netip.PrefixFrom(p.Addr(), p.Addr().BitLen()).String()
		}
		out = append(out, s)
	}
	return out
}

// passedAddresses returns the addresses that the runtime asks for, with the gateways from CNI_ARGS. It only peeks at o's keys, so that
// decodeRuntime can still read them.
func passedAddresses(o *object, r *request) (out []setting.StaticAddress) {
	var run struct{ IPs []string }
	var args struct{ CNI struct{ IPs []string } }
	_ = json.Unmarshal(o.peek("runtimeConfig"), &run) // decodeRuntime reports the errors of both
	_ = json.Unmarshal(o.peek("args"), &args)
	listed := func(key string) (values []string) {
		for pair := range strings.SplitSeq(r.args, ";") {
			if value, is := strings.CutPrefix(pair, key+"="); is {
				values = strings.Fields(strings.ReplaceAll(value, ",", " "))
			}
		}
		return values
	}
	sources := [][]string{run.IPs, args.CNI.IPs, listed("IP")}
	first := max(0, slices.IndexFunc(sources, func(ips []string) bool { return len(ips) > 0 }))
	for _, address := range sources[first] {
		entry := setting.StaticAddress{Address: address}
		for _, gateway := range listed("GATEWAY") {
			if strings.Contains(gateway, ":") == strings.Contains(address, ":") {
				entry.Gateway = gateway
			}
		}
		out = append(out, entry)
	}
	return out
}

// applyStatic gives the container the static addresses and DNS settings, unless the runtime has requested others.
func (c *configuration) applyStatic() {
	if c.static == nil {
		return
	}
	a := &c.attachment
	for _, p := range c.static.addresses {
		if p.Addr().Is4() {
			a.ipv4 = cmp.Or(a.ipv4, p.Addr())
		} else {
			a.ipv6 = cmp.Or(a.ipv6, p.Addr())
		}
	}
	if c.dns.IsEmpty() {
		c.dns = c.static.dns
	} else if !c.static.dns.IsEmpty() {
		c.note(`key "ipam.dns" is ignored: the key "dns" takes precedence`)
	}
}

// noteGateways notes the gateways from CNI_ARGS that the network does not have.
func (c *configuration) noteGateways(list string) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		gateway, _ := netip.ParseAddr(text) // an invalid one matches no subnet
		if !slices.ContainsFunc(c.network.Subnets, func(s subnet) bool { return s.Gateway == gateway.String() }) {
			c.note(`GATEWAY %q of CNI_ARGS is ignored: it applies only to an address of its family, if "ipam.addresses" is absent`, text)
		}
	}
}
