package nft

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// A grant lets a container reach an address that a DNS answer returned. A packet must match two set elements:
//
//   - a permanent element for its destination port;
//   - an expiring element for its destination address, in setAnswered or setUsed.
//
// Traffic refreshes only the element in setUsed. A packet that races with a revocation therefore cannot bring the grant
// back.

// portsPerBatch limits the number of DNS-allowed ports written in one batch, and so how long the batch blocks other
// changes.
const portsPerBatch = 1024

// Grant adds, renews or revokes grants: addresses that DNS answers allow containers to reach. It uses the filter's own
// socket, so Watch does not report these changes.
func (f *Filter) Grant(grants []netstate.Grant) error { return inBatches(grants, f.grant) }

// inBatches splits the grants into batches, and calls send for each batch. The grants in one batch open or close about
// portsPerBatch destination ports in total. A single grant is never split.
func inBatches(grants []netstate.Grant, send func([]netstate.Grant) error) error {
	for len(grants) > 0 {
		count := 0
		for size := 0; count < len(grants) && size < portsPerBatch; count++ {
			size += 1 + len(grants[count].Open) + len(grants[count].Close)
		}
		if err := send(grants[:count]); err != nil {
			return err
		}
		grants = grants[count:]
	}
	return nil
}

func (f *Filter) grant(grants []netstate.Grant) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.present == nil {
		if err := f.load(); err != nil {
			return err
		}
	}
	if f.filled[f.sets[setConfined].Table] == 0 {
		if slices.ContainsFunc(grants, func(g netstate.Grant) bool { return g.Life > 0 }) {
			return cnm.E("nftables", cnm.NotFound, errors.New("no egress policy is in force"))
		}
		return nil // nothing to revoke: the DNS-allowed addresses were deleted with the egress table
	}
	err := f.sendGrants(grants)
	if errors.Is(err, unix.ENOENT) { // a set element expired while the kernel ran the batch, so try again
		err = f.sendGrants(grants)
	}
	return errno.Wrap("nftables: allow addresses", err)
}

// sendGrants sends one batch of grants. It writes an element in three steps: add, delete, and add again. The deletion
// is needed because Linux before 6.12 cannot update a timeout. The first addition is needed because deleting a missing
// element would fail the batch.
func (f *Filter) sendGrants(grants []netstate.Grant) error {
	keys, kept := make(map[string][]nftables.SetElement), make(map[string][]nftables.SetElement)
	remove := func(set string, key []byte) { keys[set] = append(keys[set], nftables.SetElement{Key: key}) }
	replace := func(set string, e nftables.SetElement) { remove(set, e.Key); kept[set] = append(kept[set], e) }
	for _, g := range grants {
		family, address := families()[0], join(linkName(g.Link), g.Address.AsSlice())
		if g.Address.Is6() {
			family = families()[1]
		}
		for _, p := range g.Close {
			remove(family.grantKey(address, p))
		}
		if g.Life <= 0 {
			remove(setAnswered+family.suffix, address)
			remove(setUsed+family.suffix, address)
			continue
		}
		comment := namesComment(g.Names)
		for _, p := range g.Open {
			set, key := family.grantKey(address, p)
			replace(set, nftables.SetElement{Key: key, Comment: comment})
		}
		replace(setAnswered+family.suffix, nftables.SetElement{Key: address, Timeout: max(g.Life, 10*time.Millisecond)}) // timeouts below a tick never expire
	}
	var err error
	each := func(do func(*nftables.Set, []nftables.SetElement) error, set string, all []nftables.SetElement) {
		err = errors.Join(err, do(f.sets[set], all))
	}
	for set := range keys {
		each(f.conn.SetAddElements, set, keys[set])
		each(f.conn.SetDeleteElements, set, keys[set])
		each(f.conn.SetAddElements, set, kept[set])
	}
	return errors.Join(err, f.conn.Flush())
}

// namesComment returns as many of the DNS names as fit into an element's comment, separated by spaces. If some do
// not fit, the comment has netstate.MoreNames too.
func namesComment(names []string) (comment string) {
	if all := strings.Join(names, " "); loadable(all) {
		return all
	}

	comment = netstate.MoreNames
	for _, name := range names {
		if longer := comment + " " + name; name != netstate.MoreNames && loadable(longer) {
			comment = longer
		}
	}
	return comment
}

// grantKey returns the set name and element key for a destination port that a DNS answer has allowed. The "address"
// parameter is the start of the key: the encoded name of the bridge port, followed by the destination IP address.
func (f family) grantKey(address []byte, p netstate.GrantPort) (set string, key []byte) {
	switch {
	case p.Protocol == 0 && p.Checked:
		return setAllChecked + f.suffix, address
	case p.Protocol == 0:
		return setOpened + f.suffix, address
	case p.Protocol == netstate.ICMP:
		return setPinged + f.suffix, join(address, []byte{f.ping})
	case p.Checked:
		return setChecked + f.suffix, join(address, number(p.Protocol), port(p.Port))
	}
	return setGranted + f.suffix, join(address, number(p.Protocol), port(p.Port))
}

// grantSets returns the names of the sets that hold grants, without the suffix of the IP family.
func grantSets() []string {
	return []string{setGranted, setPinged, setOpened, setChecked, setAllChecked, setAnswered, setUsed}
}

// Granted returns all addresses that DNS answers have allowed, with their remaining lifetimes. One that has expired but
// has not been revoked has a lifetime of zero.
func (f *Filter) Granted() ([]netstate.Grant, error) {
	return f.readOnNewSocket(grantSets()...)
}

// GrantsInUse returns the grants (addresses allowed by DNS answers) that carried a packet within the last
// netstate.GrantIdleTime. Each grant's Life field is the time until it counts as idle, if no more packets are sent.
func (f *Filter) GrantsInUse() ([]netstate.Grant, error) { return f.readOnNewSocket(setUsed) }

// readOnNewSocket reads the sets of DNS-allowed addresses over a separate socket, so that it does not block changes.
func (f *Filter) readOnNewSocket(sets ...string) (out []netstate.Grant, err error) {
	reader, err := dial(f.options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.conn.CloseLasting()) }()
	return f.readGrants(reader, sets...)
}

// readGrants reads the named sets of DNS-allowed addresses, and merges their elements into one netstate.Grant per link
// and address.
func (f *Filter) readGrants(reader socket, sets ...string) (out []netstate.Grant, _ error) {
	table := f.sets[setConfined].Table
	if there, err := reader.hasTable(table); !there {
		return nil, err
	}
	existing, err := reader.conn.GetSets(table)
	if err != nil {
		return nil, errno.Wrap("nftables: list sets", err)
	}
	index := make(map[string]int)
	for _, family := range families() {
		for _, set := range sets {
			if !slices.ContainsFunc(existing, func(s *nftables.Set) bool { return s.Name == set+family.suffix }) {
				continue
			}
			elements, err := reader.conn.GetSetElements(f.sets[set+family.suffix])
			if err != nil {
				return nil, errno.Wrap("nftables: read allowed addresses", err)
			}
			for _, e := range elements {
				key := e.Key[:interfaceBytes+family.bytes]
				if _, known := index[string(key)]; !known {
					address, _ := netip.AddrFromSlice(key[interfaceBytes:])
					index[string(key)], out = len(out), append(out, netstate.Grant{Link: string(bytes.TrimRight(key[:interfaceBytes], "\x00")), Address: address})
				}
				mergeElement(&out[index[string(key)]], set, e, e.Key[len(key):])
			}
		}
	}
	return out, nil
}

// mergeElement merges a set element into its grant. rest is the part of the element's key after the address.
func mergeElement(g *netstate.Grant, set string, e nftables.SetElement, rest []byte) {
	g.Life = max(g.Life, e.Expires)
	for name := range strings.FieldsSeq(e.Comment) {
		if !slices.Contains(g.Names, name) {
			g.Names = append(g.Names, name)
		}
	}
	switch set {
	case setGranted, setChecked:
		g.Open = append(g.Open, netstate.GrantPort{Protocol: netstate.Protocol(rest[0]), Port: binary.BigEndian.Uint16(rest[4:]), Checked: set == setChecked})
	case setPinged:
		g.Open = append(g.Open, netstate.GrantPort{Protocol: netstate.ICMP})
	case setOpened, setAllChecked:
		g.Open = append(g.Open, netstate.GrantPort{Checked: set == setAllChecked})
	}
}

// keepingGrants calls rebuild, which replaces the tables, and then restores the addresses that DNS answers had allowed.
// The caller holds mu.
func (f *Filter) keepingGrants(rebuild func() error) error {
	if f.sets[setConfined] == nil {
		return rebuild()
	}
	grants, readErr := f.readGrants(f.socket, grantSets()...)
	if err := rebuild(); err != nil || len(grants) == 0 {
		return cmp.Or(err, readErr)
	}
	if there, err := f.hasTable(f.sets[setConfined].Table); !there {
		return err
	}
	return inBatches(grants, f.sendGrants)
}

func (s socket) hasTable(table *nftables.Table) (bool, error) {
	tables, err := s.conn.ListTablesOfFamily(table.Family)
	return slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == table.Name }), errno.Wrap("nftables: list tables", err)
}
