package iptables

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"unsafe"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// Present reports whether the kernel has any iptables chain with our name prefix. It checks the iptables variant (nft or
// legacy) that options.Variant names, or both variants if that field is empty. Present starts no process and changes
// nothing. It must be called on a thread in the host's namespace.
func Present(options Options) (bool, error) {
	const op = "look for chains of iptables"
	if err := options.check(); err != nil {
		return false, cnm.E(op, cnm.Invalid, err)
	}
	inNFT := func(prefix string) (bool, error) { return presentNFT(prefix, nil) }
	for variant, look := range map[string]func(prefix string) (bool, error){VariantNFT: inNFT, VariantLegacy: presentLegacy} {
		if options.Variant != "" && options.Variant != variant {
			continue
		}
		if found, err := look(options.prefix()); found || err != nil {
			return found, errno.Wrap(op, err)
		}
	}
	return false, nil
}

// presentNFT reports whether nftables has a chain whose name starts with prefix. If closeLater is nil, it closes its
// socket itself.
func presentNFT(prefix string, closeLater func(func() error)) (bool, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if errors.Is(err, unix.EPROTONOSUPPORT) { // the kernel lacks netfilter
		return false, nil
	} else if err != nil {
		return false, err
	}
	if closeLater == nil {
		defer conn.CloseLasting() //nolint:errcheck // nothing was written
	} else {
		defer closeLater(conn.CloseLasting)
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		chains, err := conn.ListChainsOfTableFamily(family)
		// These errors mean that the kernel lacks nf_tables or the family.
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EAFNOSUPPORT) {
			continue
		}
		if err != nil {
			return false, err
		}
		for _, c := range chains {
			if strings.HasPrefix(c.Name, prefix) {
				return true, nil
			}
		}
	}
	return false, nil
}

func presentLegacy(prefix string) (bool, error) {
	for _, six := range []bool{false, true} {
		list := "/proc/thread-self/net/ip_tables_names"
		if six {
			list = "/proc/thread-self/net/ip6_tables_names"
		}
		// First list the tables that exist, because querying a missing table would make the kernel create it.
		names, err := os.ReadFile(list)
		if errors.Is(err, os.ErrNotExist) || (errors.Is(err, os.ErrPermission) && process.InUserNamespace()) {
			continue // no tables; a user namespace may hide the list, but has none unless the user creates some
		}
		if err != nil {
			return false, err
		}
		for _, table := range strings.Fields(string(names)) {
			if found, err := inTable(six, table, prefix); found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

// getEntries is the socket option IPT_SO_GET_ENTRIES, or IP6T_SO_GET_ENTRIES. The other constants give the layout of
// its argument, struct ipt_get_entries: the table's name, then the size of the entries, then the entries themselves,
// which are aligned like a uint64.
const (
	getEntries     = 65
	entriesSizeAt  = unix.IFNAMSIZ * 2
	entriesBeginAt = (entriesSizeAt + 4 + entriesAlign - 1) / entriesAlign * entriesAlign
	entriesAlign   = unsafe.Alignof(struct{ counter uint64 }{})
)

// inTable reports whether a legacy table has a chain whose name starts with prefix. It searches the raw entries, which
// contain the names verbatim.
func inTable(six bool, table, prefix string) (bool, error) {
	fd, err := tableSocket(six)
	if err != nil {
		return false, err
	}
	defer unix.Close(fd) //nolint:errcheck // read only
	for {
		info, err := readInfo(fd, six, table)
		if err != nil {
			return false, err
		}
		entries := make([]byte, entriesBeginAt+uintptr(info.Size))
		copy(entries, table)
		*(*uint32)(unsafe.Pointer(&entries[entriesSizeAt])) = info.Size
		err = getOption(fd, six, getEntries, unsafe.Pointer(&entries[0]), uintptr(len(entries)))
		if errors.Is(err, unix.EAGAIN) {
			continue // the table changed size since readInfo
		}
		return err == nil && bytes.Contains(entries, []byte(prefix)), err
	}
}
