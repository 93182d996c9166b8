package nftrules

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Socket options and structure sizes from include/uapi/linux/netfilter_ipv4/ip_tables.h. The IPv6 versions are the same,
// except for the fields of legacyFamily.
const (
	getInfo, getEntries = 64, 65
	nameSize            = 32
	// Field offsets and size of struct ipt_getinfo.
	hooksAt, startsAt, sizeAt, infoSize = 32, 36, 80, 84
	// The size of the header of struct xt_entry_match and xt_entry_target, which holds a size, a name and a revision.
	extensionHeader = 32
)

// LegacyTable is a table of iptables-legacy.
type LegacyTable struct {
	// Family is "ip" or "ip6".
	Family, Name string
	Chains       []*LegacyChain
}

// LegacyChain is a chain of iptables-legacy.
type LegacyChain struct {
	Name string
	// Policy is "ACCEPT" or "DROP" for a base chain, and empty for any other.
	Policy string
	Rules  []LegacyRule
}

// LegacyRule is a rule of iptables-legacy. A field that tests a property of the packet is nil if the rule has no such test.
type LegacyRule struct {
	Source, Destination func(netip.Addr) bool
	In, Out             func(link string) bool
	Protocol            func(number uint16) bool
	// Rare is true if the rule tests for fragments, or tests the IPv6 traffic class.
	Rare    bool
	Matches []Extension
	// Target is a verdict such as "DROP", or an extension such as "LOG". It is empty for a jump, and "RETURN" for a goto.
	Target string
	// Jump is the chain to which the rule jumps or goes, or empty.
	Jump string
}

// Extension is a match or target extension of iptables. Info is its structure in include/uapi/linux/netfilter/xt_*.h.
type Extension struct {
	Name     string
	Revision byte
	Info     []byte
}

// TestsHeader reports whether the rule tests anything besides the protocol and its match extensions.
func (r LegacyRule) TestsHeader() bool {
	return r.Source != nil || r.Destination != nil || r.In != nil || r.Out != nil || r.Rare
}

// legacyFamily describes the layout of struct ipt_entry (IPv4) or ip6t_entry (IPv6).
type legacyFamily struct {
	prefix                                   string
	domain, level, addressSize               int
	protocolAt, flagsAt, targetAt, entrySize int
	// isGoto and isRare are bits of the entry's flags. isRare marks a match on fragments in IPv4, or on the traffic class in
	// IPv6.
	isGoto, isRare byte
}

// legacyTable is a table of iptables-legacy. Its socket is open only during eachLegacy.
type legacyTable struct {
	legacyFamily
	name   string
	socket int
	info   []byte
}

// eachLegacy calls visit for each iptables-legacy table that exists. It must not query other tables, because a query creates
// the table.
func eachLegacy(visit func(legacyTable) error) error {
	for _, family := range []legacyFamily{
		{prefix: "ip", domain: unix.AF_INET, level: unix.SOL_IP, addressSize: 4, protocolAt: 80, flagsAt: 82, targetAt: 88, entrySize: 112, isGoto: 2, isRare: 1},
		{prefix: "ip6", domain: unix.AF_INET6, level: unix.SOL_IPV6, addressSize: 16, protocolAt: 128, flagsAt: 131, targetAt: 140, entrySize: 168, isGoto: 4, isRare: 2},
	} {
		names, err := os.ReadFile("/proc/thread-self/net/" + family.prefix + "_tables_names")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for name := range strings.FieldsSeq(string(names)) {
			t := legacyTable{legacyFamily: family, name: name, info: make([]byte, infoSize)}
			if t.socket, err = unix.Socket(family.domain, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0); err != nil {
				return err
			}
			if err = t.get(getInfo, t.info); err == nil {
				err = visit(t)
			}
			if err = errors.Join(err, unix.Close(t.socket)); err != nil {
				return fmt.Errorf("table %q: %w", name, err)
			}
		}
	}
	return nil
}

func (t legacyTable) get(option uintptr, buffer []byte) error {
	copy(buffer[:nameSize], t.name)
	size := uint32(len(buffer))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(t.socket), uintptr(t.level), option, uintptr(unsafe.Pointer(&buffer[0])), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// LegacyStamp returns a value that changes whenever the size of an iptables-legacy table in the calling thread's namespace
// does. Callers poll it, because iptables-legacy sends no events.
func LegacyStamp() (stamp string, err error) {
	err = eachLegacy(func(t legacyTable) error { stamp += string(t.info); return nil })
	return stamp, err
}

// ReadLegacy returns the tables of iptables-legacy in the calling thread's namespace, except for those that skip selects.
func ReadLegacy(skip func(table string) bool) (out []LegacyTable, err error) {
	const attempts = 5
	for range attempts {
		out = nil
		err = eachLegacy(func(t legacyTable) error {
			if skip(t.name) {
				return nil
			}
			const entriesAt = 40 // struct ipt_get_entries: the name, the size and padding
			buffer := make([]byte, entriesAt+binary.NativeEndian.Uint32(t.info[sizeAt:]))
			copy(buffer[nameSize:], t.info[sizeAt:])
			if err := t.get(getEntries, buffer); err != nil {
				return err
			}
			entries, err := t.split(buffer[entriesAt:])
			out = append(out, t.assemble(entries))
			return err
		})
		if !errors.Is(err, unix.EAGAIN) { // that error means that a table's size has changed since it was asked for
			break
		}
	}
	return out, err
}

// legacyEntry is an entry of an iptables-legacy table: either a rule, or a header that names the chain which follows.
type legacyEntry struct {
	offset, end int
	// header holds the rule's matches on addresses, interfaces and the protocol.
	header  []byte
	matches []Extension
	target  Extension
}

func (e legacyEntry) namesChain() bool { return e.target.Name == "ERROR" }

func (t legacyTable) split(data []byte) (out []legacyEntry, err error) {
	malformed := errors.New("malformed rule")
	for at := 0; at < len(data); {
		if at+t.entrySize > len(data) {
			return nil, malformed
		}
		e := legacyEntry{offset: at, end: at + int(binary.NativeEndian.Uint16(data[at+t.targetAt+2:])), header: data[at : at+t.entrySize]}
		var all []Extension
		for at += t.entrySize; at+extensionHeader <= min(e.end, len(data)); {
			size := int(binary.NativeEndian.Uint16(data[at:]))
			if size < extensionHeader || at+size > len(data) {
				return nil, malformed
			}
			body := at + extensionHeader
			all = append(all, Extension{unix.ByteSliceToString(data[at+2 : body-1]), data[body-1], data[body : at+size]})
			at += size
		}
		if at != e.end || len(all) == 0 {
			return nil, malformed
		}
		e.matches, e.target = all[:len(all)-1], all[len(all)-1]
		out = append(out, e)
	}
	return out, nil
}

func (t legacyTable) assemble(entries []legacyEntry) LegacyTable {
	starts := make(map[int]*LegacyChain) // by the offset of the first rule
	for hook, name := range []string{"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"} {
		if binary.NativeEndian.Uint32(t.info[hooksAt:])&(1<<hook) != 0 {
			starts[int(binary.NativeEndian.Uint32(t.info[startsAt+4*hook:]))] = &LegacyChain{Name: name, Policy: "ACCEPT"}
		}
	}
	for _, e := range entries {
		if e.namesChain() {
			starts[e.end] = &LegacyChain{Name: unix.ByteSliceToString(e.target.Info)}
		}
	}
	out, current := LegacyTable{Family: t.prefix, Name: t.name}, new(LegacyChain)
	for _, e := range entries {
		if c := starts[e.offset]; c != nil {
			current, out.Chains = c, append(out.Chains, c)
		}
		if !e.namesChain() {
			r := t.tests(e)
			r.Target, r.Jump = t.outcome(e, starts)
			current.Rules = append(current.Rules, r)
		}
	}
	for _, c := range out.Chains { // a chain's last entry is its policy, or an implicit return
		if last := len(c.Rules) - 1; last >= 0 {
			if c.Policy != "" {
				c.Policy = c.Rules[last].Target
			}
			c.Rules = c.Rules[:last]
		}
	}
	return out
}

// tests decodes a rule's struct ipt_ip or ip6t_ip6. That structure holds two addresses and their masks, followed by two
// interface names and their masks.
func (t legacyTable) tests(e legacyEntry) LegacyRule {
	const invertIn, invertOut, invertSource, invertDestination, invertProtocol = 0x01, 0x02, 0x08, 0x10, 0x40
	size, inverted := t.addressSize, e.header[t.flagsAt+1]
	address := func(at int, invert byte) func(netip.Addr) bool {
		test := masked(e.header[at:][:size], e.header[at+2*size:][:size], inverted&invert != 0)
		if test == nil {
			return nil
		}
		return func(a netip.Addr) bool { return test(a.AsSlice()) }
	}
	link := func(at int, invert byte) func(string) bool {
		test := masked(e.header[at:][:unix.IFNAMSIZ], e.header[at+2*unix.IFNAMSIZ:][:unix.IFNAMSIZ], inverted&invert != 0)
		if test == nil {
			return nil
		}
		return func(name string) bool { return test([]byte(name)) }
	}
	r := LegacyRule{
		Source: address(0, invertSource), Destination: address(size, invertDestination), In: link(4*size, invertIn), Out: link(4*size+unix.IFNAMSIZ, invertOut),
		Rare: e.header[t.flagsAt]&t.isRare != 0, Matches: e.matches,
	}
	if want := binary.NativeEndian.Uint16(e.header[t.protocolAt:]); want != 0 {
		r.Protocol = func(number uint16) bool { return (number == want) != (inverted&invertProtocol != 0) }
	}
	return r
}

// masked returns a test that compares a value, padded with zeros, with the wanted one under a mask. It returns nil if any value passes.
func masked(want, mask []byte, inverted bool) func(value []byte) bool {
	if !inverted && slices.Max(mask) == 0 {
		return nil
	}
	return func(value []byte) bool {
		for i := range want {
			var b byte
			if i < len(value) {
				b = value[i]
			}
			if (b^want[i])&mask[i] != 0 {
				return inverted
			}
		}
		return !inverted
	}
}

func (t legacyTable) outcome(e legacyEntry, starts map[int]*LegacyChain) (target, jump string) {
	if e.target.Name != "" || len(e.target.Info) < 4 {
		return e.target.Name, ""
	}
	// The standard target has no name. It holds a negative verdict, or the offset of the next rule to evaluate.
	switch to := int(int32(binary.NativeEndian.Uint32(e.target.Info))); {
	case to == e.end:
		return "", ""
	case starts[to] == nil:
		return cmp.Or(map[int]string{-1: "DROP", -2: "ACCEPT", -5: "RETURN"}[to], "NFQUEUE"), ""
	case e.header[t.flagsAt]&t.isGoto != 0:
		return "RETURN", starts[to].Name
	default:
		return "", starts[to].Name
	}
}
