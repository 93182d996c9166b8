package server

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/ifname"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// This file gives an interface the name that the user asked for. Docker 28 ignores a plugin's DstName, and appends the
// lowest free number to DstPrefix.

const dockerPrefix = "eth"

// interfaceName returns the name that Docker should give an endpoint's interface. For a requested name such as db0,
// DstPrefix is "db".
func interfaceName(n *engine.Network, rec *engine.Endpoint) *protocol.InterfaceName {
	out := &protocol.InterfaceName{SrcName: rec.Interface, DstPrefix: cmp.Or(n.Options[protocol.LabelInterfacePrefix], dockerPrefix), DstName: rec.Labels[LabelInterface]}
	if prefix, is := strings.CutSuffix(out.DstName, "0"); is && prefix != "" {
		out.DstPrefix = prefix
	} else if mayRename(out.DstName) {
		// Use a prefix that is unique to this endpoint. After renameInterface, the name that Docker chose remains as an altname of the
		// link. Docker forgets that name at a live restore, and could otherwise choose it again for another interface.
		out.DstPrefix = fmt.Sprintf("dnet%.8s-", rec.ID)
	}
	return out
}

// mayRename reports whether it is safe to give an interface this name without telling Docker. Names such as "eth1" are not safe: Docker
// might later choose the same name for another interface, and then fail.
func mayRename(name string) bool {
	prefix := strings.TrimRight(name, "0123456789")
	return name != "" && (prefix == name || prefix != dockerPrefix)
}

// renameInterface gives an endpoint's interface its requested name, if Docker has not. It is called when Docker asks for
// the endpoint's ports, which Docker 28 does after it has configured the interface, and before the container's process
// starts. After a failure the interface works under Docker's name, and doctor reports that.
func (s *Server) renameInterface(ctx context.Context, ep *engine.Endpoint) {
	name, sb := ep.Labels[LabelInterface], s.sandboxOf(ep)
	if !mayRename(name) || sb == nil {
		return
	}
	path, _ := sb.Labels[LabelKey].(string)
	if alive, err := netns.Alive(path); path == "" || !alive || err != nil {
		return // before version 28, Docker creates the namespace later
	}
	if err := ifname.Set(ctx, path, ep.Owner(), name); err != nil {
		s.Log.Warn("cannot rename a container's interface", "endpoint", ep.Name, "name", name, "error", err)
	}
}
