package cni

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// This file reads the keys of the reference bridge, macvlan and ipvlan plugins, so that their configurations work with
// only the type changed.

// note records that a setting is not applied as written.
func (c *configuration) note(format string, arguments ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, arguments...))
}

// ignore records that a key was taken without effect.
func (c *configuration) ignore(o *object, key, why string) {
	c.note("key %q is ignored: %s", o.path+key, why)
}

// printNotes writes the notes to the standard error, which runtimes show or log. A nil writer discards them.
func (c *configuration) printNotes(to io.Writer) {
	if to == nil {
		return
	}
	for _, note := range c.notes {
		_, _ = fmt.Fprintf(to, "note: dnet: network %q: %s\n", c.network.Name, note) // a lost note must not fail the operation
	}
}

// follow carries out the verdict on a key that has the given value.
func (c *configuration) follow(o *object, key string, value json.RawMessage, v setting.Verdict) {
	switch {
	case v.Refused != "":
		o.refuse(key, value, v.Refused)
	case v.Ignored != "":
		c.ignore(o, key, v.Ignored)
	case v.Option != "":
		c.option(o, key, v.Option, v.Value)
	}
}

// decodeReference reads the reference plugins' keys, except the keys for addresses and routes.
func (c *configuration) decodeReference(o *object) {
	driver := c.network.Driver
	var mtu json.Number
	if o.take("mtu", &mtu) && mtu.String() != "0" {
		c.option(o, "mtu", optMTU, mtu.String())
	}
	var bridge string
	o.take("bridge", &bridge)
	if bridge != "" && driver == defaultDriver {
		c.option(o, "bridge", optBridge, bridge)
	} else if bridge != "" {
		c.ignore(o, "bridge", "it applies only to bridge networks")
	}
	for _, key := range [][2]string{{"master", "parent"}, {"mode", driver + "_mode"}} {
		var value string
		o.take(key[0], &value)
		if value != "" && setting.OnLAN(driver) {
			c.option(o, key[0], key[1], value)
		} else if value != "" {
			o.refuse(key[0], value, "needs the key \"driver\" with macvlan or ipvlan")
		}
	}
	c.decodeMasquerade(o)
	for _, key := range setting.CNIKeys() {
		value := o.remove(key.Name)
		if value == nil {
			continue
		}
		verdict, err := key.Judge(driver, value)
		if err != nil {
			o.errs = append(o.errs, o.decodeError(key.Name, value, err))
		}
		c.follow(o, key.Name, value, verdict)
	}
}

func (c *configuration) decodeMasquerade(o *object) {
	var masquerade bool
	switch driver := c.network.Driver; {
	case !o.take("ipMasq", &masquerade):
	case setting.OnLAN(driver):
		if masquerade {
			c.ignore(o, "ipMasq", "containers are on the parent's network, with addresses of their own")
		}
	case masquerade:
	case driver == defaultDriver:
		c.option(o, "ipMasq", optMasquerade, "false")
	default:
		o.refuse("ipMasq", masquerade, "only bridge networks can turn masquerading off")
	}
}

// decodeGateway reads the keys that say whether containers have egress. The stock parameter is true if the
// configuration has an "ipam" block, and so was probably written for a reference plugin. It then gets a note where an
// absent key means something else to dnet.
func (c *configuration) decodeGateway(o *object, stock bool, routes []setting.Route) {
	n := &c.network
	var gateway, isDefault bool
	hasGateway, hasDefault := o.take("isGateway", &gateway), o.take("isDefaultGateway", &isDefault)
	closed := !n.Internal && !isDefault && !slices.ContainsFunc(routes, setting.Route.IsDefault)
	switch {
	case setting.OnLAN(n.Driver):
		if gateway || isDefault {
			c.note("keys \"isGateway\" and \"isDefaultGateway\" are ignored: the host is not the gateway of a %s network", n.Driver)
		}
		if stock && n.Options["parent"] == "" {
			c.note("without the key \"master\", a new network is internal; name the host's interface there")
		}
	case hasGateway && !gateway && !isDefault:
		o.refuse("isGateway", gateway, "the bridge of the network is always its gateway")
	case hasDefault && closed:
		o.refuse("isDefaultGateway", isDefault, "want true, or \"internal\": true for a network without a default route")
	case stock && closed:
		c.note("containers get a default route, although \"ipam.routes\" has none; add it there, or set \"internal\": true")
	}
}
