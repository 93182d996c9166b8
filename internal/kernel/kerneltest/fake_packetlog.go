package kerneltest

import (
	"context"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// PacketLog implements kernel.Host. A fake host has no traffic, so its log stays empty.
func (f *Fake) PacketLog() sys.PacketLog { return fakePacketLog{} }

type fakePacketLog struct{}

func (fakePacketLog) Read(context.Context, func([]netstate.LoggedPacket, uint64), func(error)) (func(), error) {
	return func() {}, nil
}

func (fakePacketLog) Counters(context.Context) (netstate.VerdictCounters, error) {
	return netstate.VerdictCounters{}, nil
}

func (fakePacketLog) CanTrace(context.Context) error { return nil }

func (fakePacketLog) Flush(context.Context) error { return nil }

func (fakePacketLog) RememberPort(string) {}
