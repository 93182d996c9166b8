package firewalld

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/cnm"
)

// runtime is firewalld's runtime configuration, which a reload replaces with the permanent one.
type runtime struct {
	zones, policies map[string]settings
	ipsets          map[string][]string
	chains          []directChain
	rules           []directRule
	passthroughs    []passthrough
}

// settings holds the settings of a zone or a policy, by name.
type settings = map[string]dbus.Variant

// Go forms of the D-Bus structs that firewalld uses in its settings; see firewalld.dbus(5).
type (
	portSetting    struct{ Port, Protocol string }
	forwardSetting struct{ Port, Protocol, ToPort, ToAddress string }
	directChain    struct{ Family, Table, Chain string }
	directRule     struct {
		Family, Table, Chain string
		Priority             int32
		Arguments            []string
	}
	passthrough struct {
		Family    string
		Arguments []string
	}
)

func (c *Client) readRuntime(ctx context.Context) (r runtime, err error) {
	if r.zones, err = readEach[settings](ctx, c, zoneInterface+".getZones", zoneInterface+".getZoneSettings2"); err != nil {
		return r, err
	}
	if r.policies, err = readEach[settings](ctx, c, policyInterface+".getPolicies", policyInterface+".getPolicySettings"); err != nil {
		return r, err
	}
	// firewalld may lack the D-Bus interfaces that are read below (its "direct" interface is deprecated), so ignore
	// Unsupported errors from them.
	optional := func(err error) error {
		if err != nil && errors.Is(c.explain("", err), cnm.Unsupported) {
			return nil
		}
		return err
	}
	r.ipsets, err = readEach[[]string](ctx, c, ipsetInterface+".getIPSets", ipsetInterface+".getEntries")
	return r, errors.Join(optional(err),
		optional(c.call(ctx, c.timeout, objectPath, directInterface+".getAllChains", &r.chains)),
		optional(c.call(ctx, c.timeout, objectPath, directInterface+".getAllRules", &r.rules)),
		optional(c.call(ctx, c.timeout, objectPath, directInterface+".getAllPassthroughs", &r.passthroughs)))
}

// readEach reads all firewalld objects of one kind, and returns them by name. The "list" parameter is the D-Bus method
// that lists their names, and the "get" parameter is the method that reads one object.
func readEach[T settings | []string](ctx context.Context, c *Client, list, get string) (map[string]T, error) {
	var all []string
	if err := c.call(ctx, c.timeout, objectPath, list, &all); err != nil {
		return nil, err
	}
	out := make(map[string]T)
	for _, name := range all {
		var one T
		if err := c.call(ctx, c.timeout, objectPath, get, &one, name); err != nil {
			return nil, err
		}
		out[name] = one
	}
	return out, nil
}

// restoreRuntime restores the runtime configuration that a reload discarded. It continues after errors.
func (c *Client) restoreRuntime(ctx context.Context, before runtime) error {
	after, err := c.readRuntime(ctx)
	if err != nil {
		return err
	}
	do := func(method string, arguments ...any) {
		if failed := c.call(ctx, c.timeout, objectPath, method, nil, arguments...); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s %v: %w", method, arguments, shorten(failed)))
		}
	}
	for name, entries := range before.ipsets {
		if !slices.Equal(entries, after.ipsets[name]) {
			do(ipsetInterface+".setEntries", name, entries)
		}
	}
	// Move interfaces and sources first: setZoneSettings2 cannot take them from another zone.
	for name, was := range before.zones {
		for key, method := range map[string]string{"interfaces": ".changeZoneOfInterface", "sources": ".changeZoneOfSource"} {
			for _, one := range lost(names(was[key]), names(after.zones[name][key])) {
				do(zoneInterface+method, name, one)
			}
		}
	}
	set := func(method string, before, after map[string]settings) {
		for name, was := range before {
			if changed, failed := differing(was, after[name]); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
			} else if len(changed) > 0 {
				do(method, name, changed)
			}
		}
	}
	set(zoneInterface+".setZoneSettings2", before.zones, after.zones)
	set(policyInterface+".setPolicySettings", before.policies, after.policies)
	for _, d := range lost(before.chains, after.chains) {
		do(directInterface+".addChain", d.Family, d.Table, d.Chain)
	}
	for _, d := range lost(before.rules, after.rules) {
		do(directInterface+".addRule", d.Family, d.Table, d.Chain, d.Priority, d.Arguments)
	}
	for _, d := range lost(before.passthroughs, after.passthroughs) {
		do(directInterface+".addPassthrough", d.Family, d.Arguments)
	}
	return err
}

// lost returns the elements that are in the "before" slice but missing from the "after" slice.
func lost[T any](before, after []T) []T {
	return slices.DeleteFunc(slices.Clone(before), func(one T) bool {
		return slices.ContainsFunc(after, func(other T) bool { return reflect.DeepEqual(one, other) })
	})
}

// names returns the value of a setting that is a list of strings. It returns nil for a missing setting, because
// firewalld omits empty lists.
func names(setting dbus.Variant) []string {
	out, _ := setting.Value().([]string)
	return out
}

// differing compares old firewalld settings (was) with the current ones (is), and returns the old value of each setting
// that differs. It considers only lists and booleans. Other settings, such as a zone's target, cannot change at run
// time.
func differing(was, is settings) (settings, error) {
	out, all := make(settings), make(settings)
	maps.Copy(all, is)
	maps.Copy(all, was)
	var err error
	for key, example := range all {
		if reflect.DeepEqual(was[key].Value(), is[key].Value()) {
			continue
		}
		var failed error
		switch example.Value().(type) {
		case bool:
			out[key] = dbus.MakeVariant(was[key].Value() == true)
		case []string:
			out[key] = dbus.MakeVariant(names(was[key]))
		case [][]any:
			if key == "forward_ports" {
				out[key], failed = structures[forwardSetting](was[key])
			} else {
				out[key], failed = structures[portSetting](was[key])
			}
		}
		err = errors.Join(err, failed)
	}
	return out, err
}

// structures converts a setting that is a list of D-Bus structs back to []T. The D-Bus library decodes structs into
// slices, which it would encode as arrays.
func structures[T portSetting | forwardSetting](setting dbus.Variant) (_ dbus.Variant, err error) {
	var out []T
	if setting.Value() != nil {
		err = setting.Store(&out)
	}
	return dbus.MakeVariant(out), err
}
