package survey

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// tablePrefix is the name prefix of the tables that package kernel/nft creates.
const tablePrefix = "libnetwork-"

// Rules returns a text listing of the nftables tables that any instance of this library has created. The listing shows
// the comments of each chain's rules and of each set's elements. Rules runs no external command.
func Rules(ctx context.Context, path string) (string, error) {
	const op = "read libnetwork's tables"
	namespace, err := netns.Open(path)
	if err != nil {
		return "", err
	}
	defer namespace.Close() //nolint:errcheck // read only
	conn, err := nftables.New(nftables.WithNetNSFd(namespace.FD()))
	if err != nil {
		return "", errno.Wrap(op, err)
	}
	tables, err := conn.ListTables()
	if errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.EINVAL) {
		return "", nil // a kernel without nftables has no tables
	}
	if err != nil {
		return "", errno.Wrap(op, err)
	}
	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: namespace.FD()})
	if err != nil {
		return "", errno.Wrap(op, err)
	}
	defer socket.Close() //nolint:errcheck // read only
	var out strings.Builder
	for _, table := range tables {
		if err := ctx.Err(); err != nil {
			return out.String(), err
		}
		if !strings.HasPrefix(table.Name, tablePrefix) {
			continue
		}
		fmt.Fprintf(&out, "table %s %s\n", families()[table.Family], table.Name)
		if err := errors.Join(writeChains(&out, conn, socket, table), writeSets(&out, conn, table)); err != nil {
			return out.String(), errno.Wrap(op, err)
		}
	}
	return out.String(), nil
}

func writeChains(out *strings.Builder, conn *nftables.Conn, socket *netlink.Conn, table *nftables.Table) error {
	chains, err := conn.ListChainsOfTableFamily(table.Family)
	if err != nil {
		return err
	}
	for _, c := range chains {
		if c.Table.Name != table.Name {
			continue
		}
		rules, err := nftrules.List(socket, byte(table.Family), table.Name, c.Name)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "  chain %s\n", c.Name)
		for _, r := range rules {
			comment, ok := userdata.GetString(r.UserData, userdata.TypeComment)
			if !ok {
				comment = "a rule without a comment"
			}
			fmt.Fprintf(out, "    %s\n", strings.TrimRight(comment, "\x00"))
		}
	}
	return nil
}

func writeSets(out *strings.Builder, conn *nftables.Conn, table *nftables.Table) error {
	sets, err := conn.GetSets(table)
	if err != nil {
		return err
	}
	for _, set := range sets {
		if set.Anonymous {
			continue
		}
		elements, err := conn.GetSetElements(set)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "  set %s\n", set.Name)
		for _, e := range elements {
			if e.Comment != "" {
				fmt.Fprintf(out, "    %s\n", strings.ReplaceAll(strings.TrimRight(e.Comment, "\x00"), "\x00", " ~"))
			}
		}
	}
	return nil
}
