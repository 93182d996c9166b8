package ifname

import (
	"context"
	"errors"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// Of returns the name of an owner's interface in the namespace at path, or "" if there is none. The owner is a tag such
// as "endpoint/ID".
func Of(ctx context.Context, path, owner string) (name string, _ error) {
	err := withLink(ctx, path, owner, func(_ *rtnl.Conn, link rtnl.Link) error { name = link.Name; return nil })
	return name, err
}

// Set renames the owner's interface if it exists and is up. Renaming a link that is up needs Linux 6.2. The previous name is
// kept as an alternative name, because Docker continues to use it.
func Set(ctx context.Context, path, owner, name string) error {
	return withLink(ctx, path, owner, func(conn *rtnl.Conn, link rtnl.Link) error {
		if link.Name == name || !link.Up {
			return nil
		}
		ctx := context.WithoutCancel(ctx)
		if err := conn.Execute(ctx, rtnl.RenameLink(link.Index, name)); err != nil {
			return err
		}
		if err := conn.Execute(ctx, rtnl.AddAltName(link.Index, link.Name)); err != nil {
			return errors.Join(err, conn.Execute(ctx, rtnl.RenameLink(link.Index, link.Name)))
		}
		return nil
	})
}

func withLink(ctx context.Context, path, owner string, do func(*rtnl.Conn, rtnl.Link) error) error {
	namespace, err := netns.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close() //nolint:errcheck // read only
	var conn *rtnl.Conn
	if err := namespace.Do(func() (err error) { conn, err = rtnl.Dial(); return err }); err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // all requests have been answered
	links, err := conn.Links(ctx)
	for _, link := range links {
		if strings.HasSuffix(link.Alias, owner) {
			return do(conn, link)
		}
	}
	return err
}
