package cnm

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Driver turns records into the parts that namespaces must hold. Its methods are functions of
// their arguments: they do no kernel work, wait for nothing, and keep nothing. Drafts are
// the caller's own copies, which they may complete where the method says so.
type Driver interface {
	// Plan checks the options of a network that has no addresses yet, and says which addresses it
	// needs.
	Plan(*Network) (Plan, error)
	// Network returns what the network itself needs.
	Network(*Self, *Network) ([]netstate.Part, error)
	// Endpoint checks a new endpoint, and completes its MAC.
	Endpoint(*Self, *Network, *Endpoint) error
	// Attach returns what the endpoint needs, on the host and in the sandbox, and completes
	// Interface, Gateway4 and Gateway6.
	Attach(*Self, *Network, *Endpoint, *Sandbox) ([]netstate.Part, error)
	// PortBindings returns the bindings that a requested one expands to: one for each address of
	// the host, all with the same port; none if the driver publishes nothing.
	PortBindings(*Network, *Endpoint, PortBinding) ([]PortBinding, error)
	// Publications returns what the packet filter shall do for Endpoint.Published.
	Publications(*Network, *Endpoint) ([]netstate.Intent, error)
}

// Feature is one of the things that containers get, such as addresses or published ports. An
// operation is a Change that all features see, one after the other. Records that a feature adds to
// the change are also given to the features before it.
type Feature interface {
	// Reserve allocates what the new records need, completes them, and pushes the steps that undo
	// this onto the stack. What a record has already, as after a restart, is reserved again as it
	// is; a second call for the same record does nothing. The view is that of before the change.
	Reserve(context.Context, *undo.Stack, *View, *Change) error
	// Parts returns what the machine must hold for the networks and sandboxes that the change
	// concerns, by the records of the view. It is a function of them.
	Parts(*View, *Change) ([]netstate.Part, error)
	// Follow releases what the old records had, and publishes what is new; the last feature is
	// called first. The change is committed, so this cannot fail. It must not wait for anything
	// that a container can delay: that belongs into Change.Later. The view is that of after the
	// change.
	Follow(context.Context, *View, *Change)
}

// IPAM hands out pools and addresses. What it holds derives from records: after a
// restart the same requests, with their answers filled in, are made again.
type IPAM interface {
	// AddressSpaces returns the default spaces of local and global networks.
	AddressSpaces(context.Context) (local, global string, err error)
	RequestPool(context.Context, PoolRequest) (Pool, error)
	// ReleasePool of an unknown id is NotFound.
	ReleasePool(ctx context.Context, poolID string) error
	RequestAddress(context.Context, AddressRequest) (Address, error)
	// ReleaseAddress of a free address is no error.
	ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error
}

// PoolRequest asks an IPAM for a pool.
type PoolRequest struct {
	// AddressSpace is required, and must be one the IPAM knows.
	AddressSpace string
	// Pool is the pool wanted; the zero Prefix means any.
	Pool netip.Prefix
	// SubPool, if valid, limits automatic addresses to a part of Pool.
	SubPool netip.Prefix
	// IPv6 selects the family when Pool is zero.
	IPv6 bool
	// Avoid lists prefixes that an automatic pool must not overlap, for instance
	// the routes of the host.
	Avoid []netip.Prefix
	// Holder names the requester, for error messages: `network "web"`.
	Holder string
	// Creating says that the holder does not exist yet, so a pool that another host has taken under its name is not its own.
	Creating bool
	// Segment is where the network's endpoints will be.
	Segment Segment
	Options map[string]string
}

// RequestFor returns the request that gets one of a network's subnets again.
func RequestFor(n *Network, subnet Subnet) PoolRequest {
	request := PoolRequest{
		AddressSpace: n.IPAM.AddressSpace, Pool: subnet.Pool.Prefix, IPv6: subnet.Pool.Prefix.Addr().Is6(),
		Holder: fmt.Sprintf("network %q", n.Name), Options: n.IPAM.Options,
	}
	for _, conf := range slices.Concat(n.IPAM.IPv4, n.IPAM.IPv6) {
		if conf.Pool == subnet.Pool.Prefix {
			request.SubPool = conf.SubPool
		}
	}
	return request
}

// Pool is a pool that an IPAM allocated.
type Pool struct {
	ID     string       `json:"id"`
	Prefix netip.Prefix `json:"prefix"`
	// Meta is what the IPAM wants remembered, for instance a gateway of its choice.
	Meta map[string]string `json:"meta,omitempty"`
}

// AddressRequest asks an IPAM for an address.
type AddressRequest struct {
	PoolID string
	// Address is the address wanted; the zero Addr means any.
	Address netip.Addr
	// Subnets, if set, are all that the address may be in. A swarm's manager chooses the subnet itself.
	Subnets []netip.Prefix
	// Gateway says that the address is for the network's gateway.
	Gateway bool
	// Serial asks for an address that was not used lately.
	Serial  bool
	MAC     netstate.MAC
	Options map[string]string
	// Endpoint is the id of the endpoint that the address is for, if any, and Rights is its RightsOf.
	Endpoint, Rights string
}

// Address is an address that an IPAM allocated, with its subnet's length.
type Address struct {
	Prefix netip.Prefix
	Meta   map[string]string
}

// Store keeps records by key. Keys are slash-separated paths.
type Store interface {
	// View runs fn on a consistent snapshot.
	View(context.Context, func(Tx) error) error
	// Update runs fn and commits all that it wrote, or nothing if fn fails. Against
	// a distributed store fn may run more than once.
	Update(context.Context, func(Tx) error) error
	Close() error
}

type optimisticKey struct{}

// Optimistic returns a context that lets a distributed store save round trips. The snapshot of a View is then that of its first read.
// An Update may first run fn on stale or guessed values. That run's writes count only if the values were right, and fn must not let
// anything else of it outlast the next run.
func Optimistic(ctx context.Context) context.Context {
	return context.WithValue(ctx, optimisticKey{}, true)
}

// IsOptimistic reports whether ctx comes from Optimistic.
func IsOptimistic(ctx context.Context) bool { return ctx.Value(optimisticKey{}) != nil }

// Tx reads and writes within one View or Update, and is invalid afterwards.
type Tx interface {
	// Get returns a copy of the value. A missing key is NotFound.
	Get(key string) ([]byte, error)
	// Put is Forbidden in a View.
	Put(key string, value []byte) error
	// Delete of a missing key is no error. It is Forbidden in a View.
	Delete(key string) error
	// List returns the keys that start with prefix, in byte order, with copies of
	// their values.
	List(prefix string) ([]KeyValue, error)
}

// CheckWrite returns the error of Tx.Put and Tx.Delete for a read-only transaction or an empty key.
func CheckWrite(key string, writable bool) error {
	switch {
	case !writable:
		return E("", Forbidden, fmt.Errorf("key %q: a view cannot write", key))
	case key == "":
		return E("", Invalid, errors.New("key: is empty"))
	}
	return nil
}

// SocketStore keeps the sockets of containers' DNS servers open while no process serves them:
// questions wait there in place of being refused. Sockets are known by the id of their sandbox.
type SocketStore interface {
	// Take returns the sockets that an earlier process has kept, once; nil if there are none. They
	// are the caller's, and stay kept.
	Take(sandboxID string) (net.PacketConn, net.Listener)
	// Keep stores sockets until Remove; the caller keeps them too. Their namespace lives until
	// then.
	Keep(sandboxID string, packets net.PacketConn, streams net.Listener) error
	// Remove lets go of a sandbox's sockets. It is no error if there are none.
	Remove(sandboxID string) error
}

// KeyValue is an entry of a store.
type KeyValue struct {
	Key   string
	Value []byte
}

// DefaultIPAM is the name of the built-in IPAM driver.
const DefaultIPAM = "default"

// IPAMPlugin is an IPAM driver in another process.
type IPAMPlugin interface {
	IPAM
	// RequiresMAC asks whether it wants to know the MAC address that an address is for.
	RequiresMAC(context.Context) (bool, error)
	// RequiresReplay reports whether the manager forgets its allocations when it or this
	// process restarts, so that they must be requested again.
	RequiresReplay(context.Context) (bool, error)
	// Restore gives the manager a pool that it allocated for an earlier process.
	Restore(Pool)
}
