package kernel

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// These constants give the length, operation codes and field offsets of an ARP message for Ethernet and IPv4 (RFC 826).
const (
	arpLength                 = 28
	arpRequest, arpReply      = 1, 2
	arpOperation              = 7
	arpSenderMAC, arpSenderIP = 8, 14
	arpTargetMAC, arpTargetIP = 18, 24
)

// probes is how many requests Probe sends (PROBE_NUM, RFC 5227 section 1.1).
const probes = 3

// Probe implements cnm.ClientSocket. The requests have no sender address, so they do not change any ARP cache (RFC 5227
// section 2.1.1).
func (s *clientSocket) Probe(ctx context.Context, address netip.Addr, wait time.Duration) (netstate.MAC, error) {
	op := fmt.Sprintf("probe %s by link %q", address, s.link.Name)
	var packets *os.File
	err := s.onHost(func() (err error) {
		packets, err = s.listen([]bpf.Instruction{
			bpf.LoadExtension{Num: bpf.ExtVLANTagPresent}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0, SkipTrue: 5},
			bpf.LoadAbsolute{Off: 12, Size: 2}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_ARP, SkipTrue: 3},
			bpf.LoadAbsolute{Off: ethernetHeader + arpSenderIP, Size: 4}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(address.AsSlice()), SkipTrue: 1},
			bpf.RetConstant{Val: ethernetHeader + arpLength},
			bpf.RetConstant{Val: 0},
		})
		return err
	})
	if err != nil {
		return netstate.MAC{}, errno.Wrap(op, err)
	}
	defer func() { go packets.Close() }() //nolint:errcheck // as in Close
	request := slices.Concat(bytes.Repeat([]byte{0xff}, 6), s.mac[:], []byte{0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0, 1}, s.mac[:], make([]byte, 4+6), address.AsSlice())
	frame := make([]byte, ethernetHeader+arpLength)
	for range probes {
		if err := s.sendFrame(request); err != nil {
			return netstate.MAC{}, errno.Wrap(op, err)
		}
		if err := errors.Join(ctx.Err(), packets.SetReadDeadline(time.Now().Add(wait/probes))); err != nil {
			return netstate.MAC{}, err
		}
		if _, err := packets.Read(frame); err == nil {
			return netstate.MAC(frame[ethernetHeader+arpSenderMAC:]), nil
		} else if !errors.Is(err, os.ErrDeadlineExceeded) {
			return netstate.MAC{}, errno.Wrap(op, err)
		}
	}
	return netstate.MAC{}, nil
}
