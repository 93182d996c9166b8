package kernel

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Constants and offsets from include/uapi/linux/sock_diag.h and inet_diag.h.
const (
	diagDestroy    = 21 // SOCK_DESTROY
	diagLocalPort  = 8  // offset of struct inet_diag_sockid in a request
	diagRemotePort = 10
	diagLocal      = 12
	diagRemote     = 28
	diagCookie     = 48 // a cookie of all ones matches any socket
)

// resetSocket aborts a TCP connection in the calling thread's namespace. The process that owns the socket gets an error,
// and the peer receives a reset (RFC 9293 section 3.10.5). A connection that no longer exists is not an error.
func resetSocket(local, remote netip.AddrPort) error {
	request := nl.NewNetlinkRequest(diagDestroy, unix.NLM_F_ACK)
	body := make([]byte, diagRequestSize)
	body[0], body[1] = unix.AF_INET, uint8(netstate.TCP)
	if local.Addr().Is6() {
		body[0] = unix.AF_INET6
	}
	binary.NativeEndian.PutUint32(body[diagStates:], anyState)
	binary.BigEndian.PutUint16(body[diagLocalPort:], local.Port())
	binary.BigEndian.PutUint16(body[diagRemotePort:], remote.Port())
	copy(body[diagLocal:], local.Addr().AsSlice())
	copy(body[diagRemote:], remote.Addr().AsSlice())
	binary.NativeEndian.PutUint64(body[diagCookie:], ^uint64(0))
	request.AddRawData(body)
	_, err := request.Execute(unix.NETLINK_SOCK_DIAG, 0)
	switch {
	case errors.Is(err, unix.ENOENT):
		return nil
	case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EINVAL):
		return cnm.E("", cnm.Unsupported, errors.New("the kernel cannot end connections of other processes (CONFIG_INET_DIAG_DESTROY)"))
	}
	return err
}
