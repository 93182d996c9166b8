package kernel

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// segmentGroups are the rtnetlink multicast groups that WatchSegments subscribes to.
const segmentGroups = 1<<(unix.RTNLGRP_LINK-1) | 1<<(unix.RTNLGRP_IPV4_IFADDR-1) | 1<<(unix.RTNLGRP_IPV6_IFADDR-1) |
	1<<(unix.RTNLGRP_IPV4_ROUTE-1) | 1<<(unix.RTNLGRP_IPV6_ROUTE-1) | 1<<(unix.RTNLGRP_IPV4_RULE-1) | 1<<(unix.RTNLGRP_IPV6_RULE-1)

// WatchSegments implements Ports.
func (p ports) WatchSegments(changed func()) (stop func(), err error) {
	var socket *os.File
	err = container(p).within("watch the host's addresses", "", func() (err error) {
		socket, err = watchSocket(unix.NETLINK_ROUTE, segmentGroups)
		return err
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(p.h.ctx)
	context.AfterFunc(ctx, func() { _ = socket.Close() }) // closing interrupts the blocked read
	p.h.watchers.Go(func() { p.h.watchSegments(socket, changed) })
	return cancel, nil
}

// watchSegments reads netlink events until the socket is closed. It reports a burst of them once, after watchPause.
func (h *host) watchSegments(socket *os.File, changed func()) {
	buffer := make([]byte, nlsocket.DatagramSize)
	for gathering := false; ; {
		n, err := socket.Read(buffer)
		overrun := errors.Is(err, unix.ENOBUFS)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			gathering, err = false, socket.SetReadDeadline(time.Time{})
			changed()
		case err != nil && !overrun:
		case !gathering && (overrun || h.concernsSegments(buffer[:n])):
			gathering, err = true, socket.SetReadDeadline(time.Now().Add(watchPause))
		default:
			err = nil
		}
		if err != nil {
			return
		}
	}
}

// concernsSegments reports whether a datagram has an event about a global unicast address, a default route, a routing rule,
// or a link that is not ours.
func (h *host) concernsSegments(datagram []byte) bool {
	for _, e := range rtnl.ParseLinkEvents(datagram) {
		if e.Link == nil {
			continue
		}
		if _, ours := h.owner(*e.Link); !ours {
			return true
		}
	}
	return rtnl.ChangesAddresses(datagram) || rtnl.ChangesDefaultRoutes(datagram) || rtnl.ChangesRules(datagram)
}
