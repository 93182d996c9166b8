package kernel

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// RemoveBridge deletes a bridge that another program left in the namespace at path, or in the process's own if path is
// empty. It returns Forbidden if the link is not a bridge or has a port other than a veth. A missing link is not an
// error.
func RemoveBridge(ctx context.Context, path, name string) error {
	op := fmt.Sprintf("remove bridge %q", name)
	namespace, err := netns.Open(path)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	defer namespace.Close() //nolint:errcheck // read only
	return cnm.Wrap(op, namespace.Do(func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing is under way
		links, err := conn.Links(ctx)
		if err != nil {
			return err
		}
		var bridge rtnl.Link
		for _, link := range links {
			if link.Name == name {
				bridge = link
			}
		}
		if bridge.Index == 0 {
			return nil
		}
		if bridge.Kind != "bridge" {
			return cnm.E("", cnm.Forbidden, errors.New("the link is not a bridge; rename it"))
		}
		for _, link := range links {
			if link.Master == bridge.Index && link.Kind != "veth" {
				return cnm.E("", cnm.Forbidden, fmt.Errorf("link %q is a port of it; detach the link, or delete the bridge", link.Name))
			}
		}
		return conn.Execute(ctx, rtnl.DeleteLink(bridge.Index))
	}))
}
