package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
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
	// tunnelTypes are the GSO tunnel types to try for a coalesced packet, with the last accepted one first.
	tunnelTypes [2]byte
}

// newLink wraps a TUN device and enables the given offloads. If the kernel rejects them, it disables all offloads.
func newLink(device tun.Device, offloads uintptr) (*link, error) {
	file, err := device.File().SyscallConn()
	if err != nil {
		return nil, err
	}
	// The outer header is IPv6. But Linux 6.18 requires room for an Ethernet header before it, which a TUN packet
	// does not have (virtio_net_hdr_tnl_to_skb in include/linux/virtio_net.h). It uses the tunnel type for that check
	// alone, and the packet passes it as IPv4.
	l := &link{Device: device, file: file, tunnelTypes: [2]byte{gsoInTunnel6, gsoInTunnel4}}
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
// the kernel.
func (l *link) Write(packets [][]byte, offset int) (int, error) {
	if !l.offload {
		return l.Device.Write(packets, offset)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	var errs error
	for done := 0; done < len(packets); {
		taken, err := l.writeNext(packets[done:], offset)
		if errors.Is(err, syscall.EBADFD) {
			return done, os.ErrClosed
		}
		done, errs = done+taken, errors.Join(errs, err)
	}
	return len(packets), errs
}

// writeNext writes the first packet together with those that can be coalesced with it, and returns their number. If
// the kernel rejects the coalesced packet with both tunnel types, writeNext writes its segments one by one.
func (l *link) writeNext(packets [][]byte, offset int) (taken int, err error) {
	body := l.out[tunnelHeaderSize:]
	h, packet, taken := coalesce(body, packets, offset, l.tunnelTypes[0])
	if err = l.send(h, len(packet)); taken == 1 || !errors.Is(err, syscall.EINVAL) {
		return taken, err
	}
	h, packet, _ = coalesce(body, packets, offset, l.tunnelTypes[1])
	if err = l.send(h, len(packet)); !errors.Is(err, syscall.EINVAL) {
		slices.Reverse(l.tunnelTypes[:])
		return taken, err
	}
	err = nil
	for _, segment := range packets[:taken] {
		err = errors.Join(err, l.send(header{}, copy(body, segment[offset:])))
	}
	return taken, err
}

// send writes the header and the packet of the given size that follows it in l.out.
func (l *link) send(h header, size int) error {
	h.put(l.out[:tunnelHeaderSize])
	_, err := l.File().Write(l.out[:tunnelHeaderSize+size])
	return err
}
