package networkdb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/cnm"
)

// DefaultPort is Docker's UDP and TCP port for gossip.
const DefaultPort = 7946

// Maximum lengths in bytes of names, keys and values. They apply to local calls and to received events.
const (
	MaxNameLength  = 255
	MaxKeyLength   = 1024
	MaxValueLength = 256 << 10
)

// Config configures a NetworkDB. Only NodeID is required; other fields get default values if they are zero. Fields that
// also exist in Docker's networking library have the same defaults as there.
type Config struct {
	// NodeID is the node's name, unique in the cluster. A restarted node may keep its name or use a new one.
	NodeID string
	// BindAddr is the IP address to listen on. The default is 0.0.0.0.
	BindAddr string
	// BindPort is the UDP and TCP port to listen on. The default is DefaultPort.
	BindPort int
	// AdvertiseAddr and AdvertisePort are the address and port at which other nodes reach this one. AdvertiseAddr
	// defaults to BindAddr or, if that is a wildcard, to a private address of the machine. AdvertisePort defaults to
	// BindPort.
	AdvertiseAddr string
	AdvertisePort int
	// PacketBufferSize is the maximum packet size in bytes, to avoid fragmentation. The default is 1400.
	PacketBufferSize int
	// Keys are AES keys of 16, 24 or 32 bytes. The first, the primary key, encrypts outgoing messages; any of them can
	// decrypt incoming ones. Without keys traffic is unencrypted, and keys cannot be added later.
	Keys [][]byte
	// Transport, if set, is used instead of sockets, and BindAddr, BindPort and the advertised address are ignored. New
	// takes ownership of it and shuts it down with the database.
	Transport memberlist.Transport
	// Dial opens TCP connections to other nodes. Set it if the node's sockets are in a different network namespace from
	// its process. If it is nil, a net.Dialer is used. It is unused if Transport is set.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Logger receives log output; nil discards it.
	Logger *slog.Logger

	// GossipInterval is the time between memberlist's gossip rounds. The default is 200 ms.
	GossipInterval time.Duration
	// ProbeInterval is the time between probes of other nodes. A silent node is declared failed after about four
	// intervals. The default is 1 s.
	ProbeInterval time.Duration
	// PushPullInterval is the time between full exchanges of which nodes have joined which networks. The default is 30
	// s.
	PushPullInterval time.Duration
	// BulkSyncInterval is the time between full exchanges of entries with a random node. The default is 30 s.
	BulkSyncInterval time.Duration
	// BulkSyncTimeout is how long to wait for the reply to a bulk sync. The default is 30 s.
	BulkSyncTimeout time.Duration
	// DigestInterval is the time between checksum comparisons (digest exchanges) with a random node. The default is 1
	// s.
	DigestInterval time.Duration
	// RejoinInterval is the time between attempts to reconnect to failed nodes, and to addresses passed to Join that
	// are not currently cluster members. The default is 1 s.
	RejoinInterval time.Duration
	// ReapInterval is the time between removals of expired state. The default is 5 s.
	ReapInterval time.Duration
	// TombstoneTime is how long a deletion is remembered. It must exceed the time that an event takes to reach every
	// node. The default is 30 min.
	TombstoneTime time.Duration
	// NodeTime is how long a node that failed or left is remembered. The default is 24 h.
	NodeTime time.Duration
	// MaxBytes limits the total size of all entries; entries beyond it are refused. The default is 256 MiB.
	MaxBytes int
}

// extraNetworkTime is how much longer than TombstoneTime a node's departure from a network is remembered. This ensures
// that the tombstones of the network's entries expire first.
const extraNetworkTime = 25 * time.Second

func (c Config) withDefaults() Config {
	setDefault(&c.BindAddr, "0.0.0.0")
	setDefault(&c.BindPort, DefaultPort)
	setDefault(&c.AdvertisePort, c.BindPort)
	setDefault(&c.PacketBufferSize, 1400)
	setDefault(&c.GossipInterval, 200*time.Millisecond)
	setDefault(&c.ProbeInterval, time.Second)
	setDefault(&c.PushPullInterval, 30*time.Second)
	setDefault(&c.BulkSyncInterval, 30*time.Second)
	setDefault(&c.BulkSyncTimeout, 30*time.Second)
	setDefault(&c.DigestInterval, time.Second)
	setDefault(&c.RejoinInterval, time.Second)
	setDefault(&c.ReapInterval, 5*time.Second)
	setDefault(&c.TombstoneTime, 30*time.Minute)
	setDefault(&c.NodeTime, 24*time.Hour)
	setDefault(&c.MaxBytes, 256<<20)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Minimum and maximum of PacketBufferSize, in bytes. The minimum is the UDP payload that every IPv4 host must accept.
// The maximum is slightly below the largest payload that UDP can carry.
const (
	minPacket = 508
	maxPacket = 65000
)

func (c Config) check() error {
	if err := checkName("node id", c.NodeID, MaxNameLength); err != nil {
		return err
	}
	for name, text := range map[string]string{"bind address": c.BindAddr, "advertise address": c.AdvertiseAddr} {
		if text != "" && net.ParseIP(text) == nil {
			return fmt.Errorf("%s %q: no IP address", name, text)
		}
	}
	for name, port := range map[string]int{"bind port": c.BindPort, "advertise port": c.AdvertisePort} {
		if port < 1 || port > 65535 {
			return fmt.Errorf("%s %d: must be from 1 to 65535", name, port)
		}
	}
	if c.PacketBufferSize < minPacket || c.PacketBufferSize > maxPacket {
		return fmt.Errorf("packet buffer size %d: must be from %d to %d", c.PacketBufferSize, minPacket, maxPacket)
	}
	for i, key := range c.Keys {
		if err := memberlist.ValidateKey(key); err != nil {
			return fmt.Errorf("key %d: %w", i, errKeySize)
		}
	}
	for name, d := range map[string]time.Duration{
		"gossip interval": c.GossipInterval, "probe interval": c.ProbeInterval, "push-pull interval": c.PushPullInterval,
		"bulk sync interval": c.BulkSyncInterval, "bulk sync timeout": c.BulkSyncTimeout, "digest interval": c.DigestInterval,
		"rejoin interval": c.RejoinInterval, "reap interval": c.ReapInterval, "tombstone time": c.TombstoneTime, "node time": c.NodeTime,
	} {
		if d < time.Millisecond {
			return fmt.Errorf("%s %s: must be a millisecond or more", name, d)
		}
	}
	if c.MaxBytes < 0 {
		return fmt.Errorf("max bytes %d: must not be negative", c.MaxBytes)
	}
	return nil
}

var errKeySize = errors.New("must have 16, 24 or 32 bytes")

func checkName(what, name string, limit int) error {
	if name == "" {
		return fmt.Errorf("%s: must not be empty", what)
	}
	if len(name) > limit {
		return fmt.Errorf("%s: has %d bytes, of %d at most", what, len(name), limit)
	}
	return nil
}

// checkEntry validates an entry's network, table, key and value.
func checkEntry(op, network, table, key string, value []byte) error {
	err := errors.Join(checkName("network", network, MaxNameLength), checkName("table", table, MaxNameLength),
		checkName("key", key, MaxKeyLength))
	if err == nil && len(value) > MaxValueLength {
		err = fmt.Errorf("value: has %d bytes, of %d at most", len(value), MaxValueLength)
	}
	if err != nil {
		return cnm.E(op, cnm.Invalid, err)
	}
	return nil
}
