package firewalld

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/cnm"
)

// configObject describes a firewalld zone or policy, and the D-Bus methods that list and create it.
type configObject struct {
	kind, name string
	// permanent and current are the names of two D-Bus methods that list objects of this kind. The first reads
	// firewalld's permanent configuration, and the second its runtime configuration.
	permanent, current string
	create             string
	settings           map[string]dbus.Variant
}

// things returns the zone and the policy that setUp creates. The zone comes first, because the policy refers to it.
func things() []configObject {
	return []configObject{{
		kind: "zone", name: Zone,
		permanent: configInterface + ".getZoneNames", current: zoneInterface + ".getZones",
		create: configInterface + ".addZone2",
		settings: map[string]dbus.Variant{
			"short":       dbus.MakeVariant(Zone),
			"description": dbus.MakeVariant(zoneDescription),
			"target":      dbus.MakeVariant("ACCEPT"),
		},
	}, {
		kind: "policy", name: Policy,
		permanent: configInterface + ".getPolicyNames", current: policyInterface + ".getPolicies",
		create: configInterface + ".addPolicy",
		settings: map[string]dbus.Variant{
			"short":         dbus.MakeVariant(Policy),
			"description":   dbus.MakeVariant(policyDescription),
			"target":        dbus.MakeVariant("ACCEPT"),
			"ingress_zones": dbus.MakeVariant([]string{"ANY"}),
			"egress_zones":  dbus.MakeVariant([]string{Zone}),
		},
	}}
}

// setUp creates the zone and policy if they are missing, and reloads firewalld to activate them. It leaves existing
// ones alone, since the operator may have changed them on purpose.
func (c *Client) setUp(ctx context.Context) error {
	for _, t := range things() {
		if err := c.create(ctx, t); err != nil {
			return err
		}
	}
	missing, err := c.missing(ctx)
	if err != nil || missing == "" {
		return err
	}
	before, err := c.readRuntime(ctx)
	if err != nil {
		return c.explain("read the runtime configuration before a reload", err)
	}
	if err := c.reload(ctx); err != nil {
		return err
	}
	if err := c.restoreRuntime(context.WithoutCancel(ctx), before); err != nil {
		c.log.Error("firewalld was reloaded, and a part of its runtime configuration is lost", "error", err)
	}
	missing, err = c.missing(ctx)
	if err == nil && missing != "" {
		err = cnm.E("", cnm.Internal, fmt.Errorf("%s: is in the permanent configuration, but firewalld did not load it (see \"journalctl -u firewalld\" and \"firewall-cmd --check-config\")", missing))
	}
	return err
}

// create adds a zone or policy to firewalld's permanent configuration, unless it exists. The D-Bus call that checks for
// existence has a longer timeout than usual, because firewalld may still be starting.
func (c *Client) create(ctx context.Context, t configObject) error {
	what := fmt.Sprintf("create %s %q", t.kind, t.name)
	var names []string
	if err := c.call(ctx, reloadFactor*c.timeout, configPath, t.permanent, &names); err != nil {
		return c.explain(what, err)
	}
	if slices.Contains(names, t.name) {
		return nil
	}
	err := c.call(ctx, c.timeout, configPath, t.create, nil, t.name, t.settings)
	if code(err) == codeNameConflict {
		return nil // another instance created the zone or policy first
	}
	return c.explain(what, err)
}

// missing checks that our zone and our policy are active in firewalld. It returns the kind and name of the first that
// is not, or "" if both are.
func (c *Client) missing(ctx context.Context) (string, error) {
	for _, t := range things() {
		var names []string
		if err := c.call(ctx, c.timeout, objectPath, t.current, &names); err != nil {
			return "", c.explain(fmt.Sprintf("look for %s %q", t.kind, t.name), err)
		}
		if !slices.Contains(names, t.name) {
			return fmt.Sprintf("%s %q", t.kind, t.name), nil
		}
	}
	return "", nil
}

// reload makes firewalld load its permanent configuration. If firewalld refuses, the error has the kind Internal, which
// callers do not retry. Retries would do harm, because every reload briefly interrupts the machine's connections.
func (c *Client) reload(ctx context.Context) error {
	err := c.call(ctx, reloadFactor*c.timeout, objectPath, service+".reload", nil)
	c.echo = err == nil
	var refused dbus.Error
	if errors.As(err, &refused) {
		return cnm.E("", cnm.Internal, fmt.Errorf("reload: %w (correct what \"firewall-cmd --check-config\" complains of, then \"firewall-cmd --reload\")", err))
	}
	return c.explain("reload", err)
}

// restore sets up our zone and policy, and adds our links, after firewalld has started or reloaded. It is not an error
// if firewalld stops meanwhile; Running then returns false.
func (c *Client) restore(ctx context.Context) error {
	if err := c.take(ctx); err != nil {
		return err
	}
	defer c.give()
	err := c.setUp(ctx)
	if err == nil {
		err = c.putBack(ctx)
	}
	c.running.Store(err == nil)
	if err != nil && !c.stillThere() {
		err = nil
	}
	c.setupErr = err
	return err
}

// putBack adds all links in c.links to our firewalld zone again. A link that firewalld refuses is logged and skipped.
func (c *Client) putBack(ctx context.Context) error {
	err := c.putIn(ctx, slices.Sorted(maps.Keys(c.links))...)
	if err == nil || temporary(err) {
		return err
	}
	c.log.Warn("firewalld refuses a link", "zone", Zone, "error", err)
	return nil
}
