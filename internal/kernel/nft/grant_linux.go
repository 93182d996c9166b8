package nft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// grantsAtOnce bounds a batch, and so how long other changes wait for it.
const grantsAtOnce = 1024

// Grant adds, renews or revokes grants. It uses the socket of the filter, whose changes Watch does not report.
func (f *Filter) Grant(grants []netstate.Grant) error {
	for some := range slices.Chunk(grants, grantsAtOnce) {
		if err := f.grant(some); err != nil {
			return err
		}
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
		return nil // they have gone with their table
	}
	err := f.sendGrants(grants)
	if errors.Is(err, unix.ENOENT) { // an element has expired within the batch
		err = f.sendGrants(grants)
	}
	return errno.Wrap("nftables: allow addresses", err)
}

// sendGrants replaces elements, because Linux before 6.12 does not change the timeout of one. It adds each first, because the
// deletion of a missing one fails the batch.
func (f *Filter) sendGrants(grants []netstate.Grant) error {
	keys, kept := make(map[string][]nftables.SetElement), make(map[string][]nftables.SetElement)
	for _, g := range grants {
		set, key := grantKey(g)
		keys[set] = append(keys[set], nftables.SetElement{Key: key})
		if g.Life <= 0 {
			continue
		}
		e := nftables.SetElement{Key: key, Timeout: max(g.Life, 10*time.Millisecond)} // less than a tick would be for ever
		if loadable(g.Name) {
			e.Comment = g.Name
		}
		kept[set] = append(kept[set], e)
	}
	var err error
	each := func(do func(*nftables.Set, []nftables.SetElement) error, set string, all []nftables.SetElement) {
		for some := range slices.Chunk(all, elementsPerMessage) {
			err = errors.Join(err, do(f.sets[set], some))
		}
	}
	for set := range keys {
		each(f.conn.SetAddElements, set, keys[set])
		each(f.conn.SetDeleteElements, set, keys[set])
		each(f.conn.SetAddElements, set, kept[set])
	}
	return errors.Join(err, f.conn.Flush())
}

func grantKey(g netstate.Grant) (set string, key []byte) {
	f := families()[0]
	if g.Address.Is6() {
		f = families()[1]
	}
	key = join(linkName(g.Link), g.Address.AsSlice())
	switch g.Protocol {
	case 0:
		return setOpened + f.suffix, key
	case netstate.ICMP:
		return setPinged + f.suffix, join(key, []byte{f.ping})
	}
	return setGranted + f.suffix, join(key, number(g.Protocol), port(g.Port))
}

// Granted returns the grants in force, with the time that each has left.
func (f *Filter) Granted() (out []netstate.Grant, err error) {
	reader, err := dial(f.options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.conn.CloseLasting()) }()
	if there, err := reader.hasTable(f.sets[setConfined].Table); !there {
		return nil, err
	}
	for _, family := range families() {
		for _, set := range []string{setGranted, setPinged, setOpened} {
			elements, err := reader.conn.GetSetElements(f.sets[set+family.suffix])
			if err != nil {
				return nil, errno.Wrap("nftables: read allowed addresses", err)
			}
			for _, e := range elements {
				g := netstate.Grant{Link: string(bytes.TrimRight(e.Key[:interfaceBytes], "\x00")), Name: e.Comment, Life: e.Expires}
				g.Address, _ = netip.AddrFromSlice(e.Key[interfaceBytes:][:family.bytes])
				if rest := e.Key[interfaceBytes+family.bytes:]; set == setGranted {
					g.Protocol, g.Port = netstate.Protocol(rest[0]), binary.BigEndian.Uint16(rest[4:])
				} else if set == setPinged {
					g.Protocol = netstate.ICMP
				}
				out = append(out, g)
			}
		}
	}
	return out, nil
}

func (s socket) hasTable(table *nftables.Table) (bool, error) {
	tables, err := s.conn.ListTablesOfFamily(table.Family)
	return slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == table.Name }), errno.Wrap("nftables: list tables", err)
}
