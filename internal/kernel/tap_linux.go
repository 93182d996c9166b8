package kernel

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

const tunDevice = "/dev/net/tun"

// makeTap creates a persistent tap, which netlink cannot do, and records it in a.known. The tap becomes persistent only once
// it is in our link group, so a killed process leaves no link that looks like another program's.
func (a *applier) makeTap(link netstate.Link, attributes rtnl.Attributes) error {
	// A child that inherited the descriptor would keep the tap busy until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	var fd int
	err := a.space.namespace.Do(func() (err error) { // the descriptor belongs to the namespace in which it is opened
		fd, err = unix.Open(tunDevice, unix.O_RDWR|unix.O_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("a tap needs access to %s, and the kernel module tun: %w", tunDevice, err))
	}
	defer unix.Close(fd) //nolint:errcheck // nothing is written

	request, err := unix.NewIfreq(link.Name)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR | unix.IFF_TUN_EXCL)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); errors.Is(err, unix.EBUSY) {
		return unix.EEXIST
	} else if err != nil {
		return os.NewSyscallError("create the tap", err)
	}

	// Without an owner, every user in the namespace could attach.
	if err := unix.IoctlSetInt(fd, unix.TUNSETOWNER, int(link.User)); err != nil {
		return os.NewSyscallError(fmt.Sprintf("give the tap to user %d", link.User), err)
	}

	var made rtnl.Link
	if err := a.space.conn.Execute(a.ctx, rtnl.GetLink(link.Name, &made)); err != nil {
		return err
	}
	if err := a.space.conn.Execute(a.ctx, rtnl.SetLinkGroup(made.Index, a.h.group)); err != nil {
		return err
	}
	if err := unix.IoctlSetInt(fd, unix.TUNSETPERSIST, 1); err != nil {
		return os.NewSyscallError("keep the tap", err)
	}

	made.Alias = attributes.Alias
	a.known[a.key(link.Name)] = made
	return nil
}
