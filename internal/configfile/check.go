package configfile

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/subnets"
)

// Limits of the address announcement settings. They are the same as for the labels netlabel.AdvertiseAddrNMsgs and
// netlabel.AdvertiseAddrIntervalMs.
const (
	maxAnnounceCount    = 3
	minAnnounceInterval = 100 * time.Millisecond
	maxAnnounceInterval = 2 * time.Second
)

// Problems is a list of configuration errors that prints on one line.
type Problems []error

// Error returns the messages of all problems, separated by semicolons.
func (p Problems) Error() string {
	texts := make([]string, len(p))
	for i, err := range p {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

// Unwrap returns the errors.
func (p Problems) Unwrap() []error { return p }

// Err returns the non-nil errors as one error of kind Invalid, or nil if there are none.
func (p Problems) Err() error {
	found := slices.DeleteFunc(slices.Clone(p), func(err error) bool { return err == nil })
	if len(found) == 0 {
		return nil
	}
	return cnm.E("configuration", cnm.Invalid, found)
}

// Check validates the settings and returns all problems as one error, or nil. It does not access the files that they
// name.
func (f *File) Check() error {
	found := slices.Concat(f.Daemon.Check(), f.Dnet.Check())
	for _, scope := range []struct {
		name   string
		client Client
	}{{"global", f.Scopes.Global.Client}, {"local", f.Scopes.Local.Client}} {
		if scope.client != (Client{}) {
			found = append(found, scope.client.Check(scope.name))
		}
	}
	return found.Err()
}

// Check validates the [daemon] settings. The returned list may contain nil errors, for checks that passed.
func (d *Daemon) Check() Problems {
	found := Problems{
		CheckPath("data dir", d.DataDir),
		CheckPath("exec root", d.ExecRoot),
		CheckPath("host namespace", d.HostNamespace),
		checkName("default network", d.DefaultNetwork),
		checkName("default driver", d.DefaultDriver),
		d.checkAnnouncements(),
		d.checkRotation(),
	}

	backends := []string{"nftables", "iptables", "iptables-nft", "iptables-legacy", "none"}
	if d.FirewallBackend != "" && !slices.Contains(backends, d.FirewallBackend) {
		found = append(found, fmt.Errorf(`firewall backend %q: want "%s", or omit it to use the first that works`, d.FirewallBackend, strings.Join(backends, `", "`)))
	}

	_, _, badMark := ParseMark(d.AcceptMark)
	_, badLimit := d.ConntrackLimit.Parse()
	_, badOptions := ParseNetworkOptions(d.DefaultNetworkOptions)
	found = append(found, badMark, badLimit, badOptions)

	for _, pool := range d.DefaultAddressPools {
		_, err := pool.parse()
		found = append(found, err)
	}
	for _, text := range d.NeverUse {
		_, err := parseNeverUse(text)
		found = append(found, err)
	}
	return found
}

// minRotation is the minimum key rotation interval. It is far longer than a key exchange takes.
const minRotation = time.Minute

func (d *Daemon) checkRotation() error {
	if d.RotateKeys != 0 && d.RotateKeys < minRotation {
		return fmt.Errorf("rotate keys: every %s is too often; want %s or more, or 0 for never", d.RotateKeys, minRotation)
	}
	return nil
}

func (d *Daemon) checkAnnouncements() error {
	switch count, interval := d.AnnounceCount, d.AnnounceInterval; {
	case count < 0 || count > maxAnnounceCount:
		return fmt.Errorf("announce: count %d is not from 0 to %d", count, maxAnnounceCount)
	case count > 0 && (interval < minAnnounceInterval || interval > maxAnnounceInterval):
		return fmt.Errorf("announce: interval %s is not from %s to %s", interval, minAnnounceInterval, maxAnnounceInterval)
	}
	return nil
}

// CheckPath returns an error unless name is empty or an absolute path. The error message starts with the "what"
// parameter, which names the setting being checked.
func CheckPath(what, name string) error {
	switch {
	case name == "":
		return nil
	case strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("%s %q: contains control characters", what, name)
	case !path.IsAbs(name) && !filepath.IsAbs(name):
		return fmt.Errorf("%s %q: not an absolute path", what, name)
	}
	return nil
}

// ValidName reports whether name is valid for a network, endpoint or driver. It must not be blank or contain control
// characters, which would corrupt the line-based files that names are written to.
func ValidName(name string) bool {
	return strings.TrimSpace(name) != "" && !strings.ContainsFunc(name, unicode.IsControl)
}

func checkName(what, name string) error {
	if name == "" || ValidName(name) {
		return nil
	}
	return fmt.Errorf("%s %q: must not be blank or contain control characters", what, name)
}

// Check validates the store settings of the named scope: a provider is required, and so is an address unless the store
// is in memory.
func (c Client) Check(scope string) error {
	provider, address := strings.TrimSpace(c.Provider), strings.TrimSpace(c.Address)
	switch {
	case (c.TLSCACert == "") != (c.TLSCert == "") || (c.TLSCert == "") != (c.TLSKey == ""):
		return fmt.Errorf("store of scope %q: tlscacert, tlscert and tlskey must be set together", scope)
	case provider == StoreMemory, provider != "" && address != "":
		return nil
	case provider == "":
		return fmt.Errorf("store of scope %q: has no provider; name one, such as %q", scope, StoreBolt)
	}
	return fmt.Errorf("store of scope %q: provider %q has no address", scope, c.Provider)
}

// AddressPool is an address range from which subnets of one size are allocated.
type AddressPool struct {
	// Base is a prefix in CIDR form, such as "10.0.0.0/8".
	Base string
	// Size is the prefix length of the allocated subnets, such as 24.
	Size int
}

// PoolPrefix is a parsed AddressPool.
type PoolPrefix struct {
	// Base is the range that is divided into subnets of prefix length Size.
	Base netip.Prefix
	Size int
}

func (p AddressPool) parse() (PoolPrefix, error) {
	base, err := parsePrefix(p.Base)
	if err == nil && (p.Size < base.Bits() || p.Size > base.Addr().BitLen()) {
		err = fmt.Errorf("size %d is not from %d to %d", p.Size, base.Bits(), base.Addr().BitLen())
	}
	if err == nil {
		err = subnets.Check(base)
	}
	if err != nil {
		err = fmt.Errorf("address pool %q: %w", p.Base, err)
	}
	return PoolPrefix{base, p.Size}, err
}

func parseNeverUse(text string) (netip.Prefix, error) {
	prefix, err := parsePrefix(text)
	if err != nil {
		err = fmt.Errorf("never use %q: %w", text, err)
	}
	return prefix, err
}

// ParsePools parses the address pools, and the prefixes that no subnet may overlap. Errors are of kind Invalid.
func ParsePools(given []AddressPool, neverUse []string) (pools []PoolPrefix, never []netip.Prefix, err error) {
	for _, pool := range given {
		parsed, err := pool.parse()
		if err != nil {
			return nil, nil, cnm.E("", cnm.Invalid, err)
		}
		pools = append(pools, parsed)
	}
	for _, text := range neverUse {
		prefix, err := parseNeverUse(text)
		if err != nil {
			return nil, nil, cnm.E("", cnm.Invalid, err)
		}
		never = append(never, prefix)
	}
	return pools, never, nil
}

func parsePrefix(text string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return prefix, errors.New("not in CIDR form, as 10.0.0.0/8")
	case prefix.Addr().Is4In6():
		return prefix, errors.New("is IPv4 in IPv6 form; write it as IPv4")
	case prefix != prefix.Masked():
		return prefix, fmt.Errorf("has host bits set; did you mean %q?", prefix.Masked())
	}
	return prefix, nil
}

// ParseMark parses Daemon.AcceptMark, a firewall mark in the form "mark" or "mark/mask". A packet matches if its own
// mark, ANDed with the mask, equals the given mark. If the mask is omitted, all its bits are set. For an empty text,
// ParseMark returns 0 for both mark and mask. Errors are of kind Invalid.
func ParseMark(text string) (mark, mask uint32, err error) {
	if text == "" {
		return 0, 0, nil
	}
	first, second, masked := strings.Cut(text, "/")
	if !masked {
		second = "0xffffffff"
	}
	m, err := strconv.ParseUint(first, 0, 32)
	k, maskErr := strconv.ParseUint(second, 0, 32)
	if err != nil || maskErr != nil || k == 0 || m&^k != 0 {
		return 0, 0, cnm.E("", cnm.Invalid, fmt.Errorf("accept mark %q: want a mark of 32 bits, or mark/mask where the mask is not 0 and covers the mark, such as 0x1/0xff", text))
	}
	return uint32(m), uint32(k), nil
}
