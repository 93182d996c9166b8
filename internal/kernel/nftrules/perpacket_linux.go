package nftrules

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// FindPerPacket describes the first rule in a namespace that queues packets to a program or counts them against a quota.
// It returns "" if there is none. It leaves out the tables that skip selects by name.
func FindPerPacket(namespace int, skip func(table string) bool) (found string, err error) {
	conn, err := nftables.New(nftables.WithNetNSFd(namespace))
	if err != nil {
		return "", err
	}
	tables, err := conn.ListTables()
	if err != nil {
		return "", err
	}
	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: namespace})
	if err != nil {
		return "", err
	}
	defer socket.Close() //nolint:errcheck // read only
	for _, table := range tables {
		if skip(table.Name) {
			continue
		}
		rules, err := List(socket, byte(table.Family), table.Name, "")
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return "", err
		}
		for _, r := range rules {
			for _, e := range r.Expressions {
				if kind := e.perPacket(); kind != "" {
					return fmt.Sprintf("table %q has a %s rule", table.Name, kind), nil
				}
			}
		}
	}
	return "", nil
}

// perPacket returns "queue" or "quota" for such an expression, in the form of nftables or iptables-nft, and otherwise "".
func (e Expression) perPacket() (kind string) {
	if e.Name == "queue" || e.Name == "quota" {
		return e.Name
	}
	_ = each(e.Data, func(attribute uint16, data []byte) error { // malformed attributes count as absent
		switch text := unix.ByteSliceToString(data); {
		case e.Name == "target" && attribute == unix.NFTA_TARGET_NAME && text == "NFQUEUE":
			kind = "queue"
		case e.Name == "match" && attribute == unix.NFTA_MATCH_NAME && text == "quota":
			kind = "quota"
		case e.Name == "objref" && attribute == unix.NFTA_OBJREF_IMM_TYPE && len(data) == 4 && binary.BigEndian.Uint32(data) == unix.NFT_OBJECT_QUOTA:
			kind = "quota"
		}
		return nil
	})
	return kind
}
