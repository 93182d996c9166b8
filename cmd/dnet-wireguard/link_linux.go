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

// tunnelOffloads combines TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6 and TUN_F_UDP_TUNNEL_GSO of include/uapi/linux/if_tun.h.
// The last is new in Linux 6.17.
const tunnelOffloads = 0x01 | 0x02 | 0x04 | 0x80

// link is a TUN device with segmentation offload for TCP inside VXLAN, which wireguard-go's own offloads do not handle.
// If the kernel supports it, up to 64 KiB of TCP data crosses the device as one packet. Such packets are segmented
// before encryption and coalesced after decryption, so peers see no difference.
type link struct {
	tun.Device
	file    syscall.RawConn
	offload bool

	// in is the read buffer. It needs no lock, because only one goroutine reads.
	in      [tunnelHeaderSize + largestPacket + 1]byte
	pending segmenter

	writing sync.Mutex // guards the fields below
	out     [tunnelHeaderSize + largestPacket]byte
	// tunnelTypes are the GSO tunnel types that the kernel has not rejected. Write marks coalesced packets with the
	// first one, and does not coalesce if none is left.
	tunnelTypes []byte
}

// newLink wraps a TUN device and enables the given offloads. If the kernel rejects them, it disables all offloads.
func newLink(device tun.Device, offloads uintptr) (*link, error) {
	file, err := device.File().SyscallConn()
	if err != nil {
		return nil, err
	}
	// The outer header is IPv6. But Linux 6.17 and 6.18 require room for an Ethernet header before it, which a TUN
	// packet does not have (virtio_net_hdr_tnl_to_skb in include/linux/virtio_net.h). They use the tunnel type for that
	// check alone, and the packet passes it as IPv4.
	l := &link{Device: device, file: file, tunnelTypes: []byte{gsoInTunnel6, gsoInTunnel4}}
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

// Read implements tun.Device. It blocks until a packet arrives, and then returns as many queued packets as fit in the
// buffers. Returning only one packet per call would be 30% more expensive.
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

// Write implements tun.Device. If offloads are enabled, it coalesces consecutive TCP segments before passing them to
// the kernel. If the kernel rejects a coalesced packet, Write sends its segments again in another form.
func (l *link) Write(packets [][]byte, offset int) (int, error) {
	if !l.offload {
		return l.Device.Write(packets, offset)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	var errs error
	for done := 0; done < len(packets); {
		batch := packets[done:]
		if len(l.tunnelTypes) == 0 {
			batch = batch[:1]
		}
		h, packet, taken := coalesce(l.out[tunnelHeaderSize:], batch, offset)
		if taken > 1 {
			h.gsoType = h.gsoType&^gsoInTunnel | l.tunnelTypes[0]
		}
		h.put(l.out[:tunnelHeaderSize])
		_, err := l.File().Write(l.out[:tunnelHeaderSize+len(packet)])
		if errors.Is(err, syscall.EBADFD) {
			return done, os.ErrClosed
		}
		if taken > 1 && errors.Is(err, syscall.EINVAL) {
			l.tunnelTypes = l.tunnelTypes[1:]
			continue
		}
		done, errs = done+taken, errors.Join(errs, err)
	}
	return len(packets), errs
}
