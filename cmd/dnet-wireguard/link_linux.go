package main

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.zx2c4.com/wireguard/tun"
)

// TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6 and TUN_F_UDP_TUNNEL_GSO of include/uapi/linux/if_tun.h. The last is new in Linux 6.17.
const tunnelOffloads = 0x01 | 0x02 | 0x04 | 0x80

// link is a TUN interface that carries VXLAN, which wireguard-go's own offloads do not look into. Where the kernel can, it
// exchanges up to 64 KiB of TCP as one packet. These are segmented before encryption and coalesced after decryption, so
// peers see no difference.
type link struct {
	tun.Device
	file    syscall.RawConn
	offload bool

	// Only one goroutine reads.
	in      [tunnelHeaderSize + largestPacket + 1]byte
	pending segmenter

	writing sync.Mutex // guards out
	out     [tunnelHeaderSize + largestPacket]byte
}

// newLink enables the offloads if the kernel has them, and otherwise none.
func newLink(device tun.Device, offloads uintptr) (*link, error) {
	file, err := device.File().SyscallConn()
	if err != nil {
		return nil, err
	}
	l := &link{Device: device, file: file}
	var refused syscall.Errno
	err = file.Control(func(fd uintptr) {
		if _, _, refused = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TUNSETOFFLOAD, offloads); refused != 0 {
			_, _, refused = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TUNSETOFFLOAD, 0)
			return
		}
		size := int32(tunnelHeaderSize)
		_, _, refused = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TUNSETVNETHDRSZ, uintptr(unsafe.Pointer(&size)))
		l.offload = true
	})
	if err == nil && refused != 0 {
		err = fmt.Errorf("set offloads: %w", refused)
	}
	return l, err
}

// Read implements tun.Device. It waits for the first packet only, and returns all that are queued: one at a time costs
// three tenths more.
func (l *link) Read(packets [][]byte, sizes []int, offset int) (count int, err error) {
	headerSize := plainHeaderSize
	if l.offload {
		headerSize = tunnelHeaderSize
	}
	waited := l.file.Read(func(fd uintptr) bool {
		for count < len(packets) {
			if sizes[count] = l.pending.next(packets[count][offset:]); sizes[count] > 0 {
				count++
				continue
			}
			var n int
			n, err = syscall.Read(int(fd), l.in[:])
			switch {
			case errors.Is(err, syscall.EINTR):
			case errors.Is(err, syscall.EAGAIN):
				err = nil
				return count > 0
			case errors.Is(err, syscall.EBADFD): // the interface was deleted
				err = os.ErrClosed
				return true
			case err != nil:
				return true
			case n > headerSize && n-headerSize <= largestPacket:
				l.pending = newSegmenter(parseHeader(l.in[:headerSize]), l.in[headerSize:n])
			}
		}
		return true
	})
	return count, errors.Join(err, waited)
}

// Write implements tun.Device.
func (l *link) Write(packets [][]byte, offset int) (int, error) {
	if !l.offload {
		return l.Device.Write(packets, offset)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	var errs error
	for done := 0; done < len(packets); {
		h, packet, taken := coalesce(l.out[tunnelHeaderSize:], packets[done:], offset)
		h.put(l.out[:tunnelHeaderSize])
		_, err := l.File().Write(l.out[:tunnelHeaderSize+len(packet)])
		if errors.Is(err, syscall.EBADFD) {
			return done, os.ErrClosed
		}
		done, errs = done+taken, errors.Join(errs, err)
	}
	return len(packets), errs
}
