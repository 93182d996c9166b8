// Package label decodes option maps strictly: it rejects an unknown option, and suggests a similar name. When the
// library is built into Docker Engine, unknown options are ignored instead, as Docker users expect.
package label

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Decoder reads one map of options. It records the first error, after which its methods return zero values, so a caller
// can read all options and check Err once.
type Decoder struct {
	values map[string]string
	err    error
}

// NewDecoder returns a Decoder for options. Each element of known lists the accepted spellings of one option; the first
// spelling is the name to pass to the Decoder's methods. Spellings without a dot are struct field names from the legacy
// Go API, and are case-insensitive.
func NewDecoder(options map[string]string, known ...[]string) *Decoder {
	d := &Decoder{values: make(map[string]string)}
	for _, given := range slices.Sorted(maps.Keys(options)) {
		name, ok := find(given, known)
		if !ok && tolerant {
			continue
		}
		if !ok {
			d.fail(fmt.Errorf("option %q: unknown; %s", given, spelling.Hint(given, slices.Concat(known...))))
			return d
		}
		value := strings.TrimSpace(options[given])
		if old, ok := d.values[name]; ok && old != value {
			d.fail(fmt.Errorf("option %q: given as %q, and under another name as %q", given, value, old))
			return d
		}
		d.values[name] = value
	}
	return d
}

func find(given string, known [][]string) (name string, ok bool) {
	for _, spellings := range known {
		for _, spelling := range spellings {
			if given == spelling || (!strings.Contains(spelling, ".") && strings.EqualFold(given, spelling)) {
				return spellings[0], true
			}
		}
	}
	return "", false
}

func (d *Decoder) fail(err error) {
	if d.err == nil {
		d.err = cnm.E("", cnm.Invalid, err)
	}
}

// Err returns the first error that occurred while decoding options, or nil. The error has the kind cnm.Invalid.
func (d *Decoder) Err() error { return d.err }

// Has reports whether the option was given.
func (d *Decoder) Has(name string) bool {
	_, ok := d.values[name]
	return ok && d.err == nil
}

// String returns the option's text, empty if it was not given.
func (d *Decoder) String(name string) string {
	if d.err != nil {
		return ""
	}
	return d.values[name]
}

// Bool returns the option's value as a boolean. The "otherwise" parameter is the default, which is returned if the
// option is absent.
func (d *Decoder) Bool(name string, otherwise bool) bool {
	if !d.Has(name) {
		return otherwise
	}
	value, err := strconv.ParseBool(d.values[name])
	if err != nil {
		d.bad(name, "true or false")
		return otherwise
	}
	return value
}

// Int returns the option's value as an integer, which must lie between lowest and highest, inclusive. The "otherwise"
// parameter is the default, which is returned if the option is absent.
func (d *Decoder) Int(name string, lowest, highest, otherwise int) int {
	if !d.Has(name) {
		return otherwise
	}
	value, err := strconv.Atoi(d.values[name])
	if err != nil || value < lowest || value > highest {
		d.bad(name, fmt.Sprintf("a number from %d to %d", lowest, highest))
		return otherwise
	}
	return value
}

// Addr returns the option's value as an IP address, or the zero Addr if it was not given or is empty.
func (d *Decoder) Addr(name string) netip.Addr {
	if d.String(name) == "" {
		return netip.Addr{}
	}
	address, err := netip.ParseAddr(d.values[name])
	if err != nil {
		d.bad(name, "an IP address")
	}
	return address.Unmap()
}

// Prefix returns the option's value as a CIDR prefix, or the zero Prefix if it was not given or is empty.
func (d *Decoder) Prefix(name string) netip.Prefix {
	if d.String(name) == "" {
		return netip.Prefix{}
	}
	prefix, err := netip.ParsePrefix(d.values[name])
	if err != nil {
		d.bad(name, "an address with a prefix length, such as 192.0.2.1/24")
	}
	return prefix
}

// Refuse records an error that the option's value is invalid. want describes the valid values.
func (d *Decoder) Refuse(name, want string) { d.bad(name, want) }

func (d *Decoder) bad(name, want string) {
	d.fail(fmt.Errorf("option %q: value %q: want %s", name, d.values[name], want))
}
