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

// Driver is a network driver: it translates records into desired kernel state ([netstate.Part]). Its methods are pure:
// they make no system calls, never block and keep no state. The records passed in are the caller's own copies, and a
// method may fill in the fields that its comment names.
type Driver interface {
	// Plan validates the options of a network before address allocation, and returns what the network requires.
	Plan(*Network) (Plan, error)
	// Network returns the kernel state of the network itself, such as its bridge.
	Network(*Self, *Network) ([]netstate.Part, error)
	// Endpoint validates a new endpoint and fills in its MAC address.
	Endpoint(*Self, *Network, *Endpoint) error
	// Attach returns the desired kernel state, on the host and in the sandbox, for an endpoint that joins that sandbox.
	// It fills in the endpoint's Interface, Gateway4 and Gateway6.
	Attach(*Self, *Network, *Endpoint, *Sandbox) ([]netstate.Part, error)
	// PortBindings expands a requested binding into one binding per host address, all with the same port. The result is
	// empty if the driver does not publish ports.
	PortBindings(*Network, *Endpoint, PortBinding) ([]PortBinding, error)
	// Publications returns the firewall rules for the endpoint's published ports, Endpoint.Published.
	Publications(*Network, *Endpoint) ([]netstate.Intent, error)
}

// Feature is a stage of the commit pipeline that implements one aspect of container networking, such as addresses or
// published ports. Every Change passes through all features in order. If a feature adds records to the Change, the
// earlier features are called for those records too.
type Feature interface {
	// Reserve allocates resources for the change's new records, and writes the results into the records. It pushes a step
	// that undoes each allocation onto the stack. If a record already names a resource, as after a restart, the same
	// resource is reserved again. A second call for the same record is a no-op. The view shows the state before the
	// change.
	Reserve(context.Context, *undo.Stack, *View, *Change) error
	// Parts returns the desired kernel state of the networks and sandboxes affected by the change. It is a pure
	// function of the records in the view.
	Parts(*View, *Change) ([]netstate.Part, error)
	// Follow reacts to a committed change: it frees the old records' resources and updates whatever depends on the new
	// records, such as DNS names. It is called in reverse feature order, and cannot fail. It must not wait for anything
	// that a container can delay; use Change.AfterUnlock for that. The view shows the state after the change.
	Follow(context.Context, *View, *Change)
}

// IPAM allocates address pools and addresses. After a restart, the caller rebuilds the driver's state by requesting
// again each pool and address that the stored networks and endpoints hold.
type IPAM interface {
	// AddressSpaces returns the names of the default address spaces for local-scope and global-scope networks.
	AddressSpaces(context.Context) (local, global string, err error)
	RequestPool(context.Context, PoolRequest) (Pool, error)
	// ReleasePool frees a pool. It returns NotFound for an unknown ID.
	ReleasePool(ctx context.Context, poolID string) error
	RequestAddress(context.Context, AddressRequest) (Address, error)
	// ReleaseAddress frees an address. Releasing a free address is not an error.
	ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error
}

// PoolRequest asks an IPAM for a pool.
type PoolRequest struct {
	// AddressSpace names the address space to allocate from. It is required, and the IPAM driver must know it.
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
	// Uncommon takes an automatic IPv4 pool from a range that clouds and other container software leave free, unless the
	// address space has configured pools. It is for subnets that every host of a cluster gets a route to.
	Uncommon bool
	// Prefer lists subnets that an automatic pool takes before all others: the first one of its IP family that is free. Only
	// the built-in driver reads it.
	Prefer []netip.Prefix
	// Holder names the requester, for error messages: `network "web"`.
	Holder string
	// Creating is true if the requesting network is being created. If another host already has a pool with the same
	// Holder, that pool belongs to a different network of the same name, and is not reused.
	Creating bool
	// Segment is the LAN segment that the network's endpoints will be attached to.
	Segment Segment
	Options map[string]string
}

// RequestFor returns the request that reallocates one of a network's existing subnets.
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
	// Meta is data that the IPAM driver wants stored with the pool, such as a gateway that it chose.
	Meta map[string]string `json:"meta,omitempty"`
}

// AddressRequest asks an IPAM for an address.
type AddressRequest struct {
	PoolID string
	// Address is the address wanted; the zero Addr means any.
	Address netip.Addr
	// Subnets, if set, lists the subnets that the address must be in. In a swarm, the manager chooses among them.
	Subnets []netip.Prefix
	// Gateway says that the address is for the network's gateway.
	Gateway bool
	// Serial asks for an address that has not been used recently.
	Serial  bool
	MAC     netstate.MAC
	Options map[string]string
	// Endpoint is the ID of the endpoint that the address is for, if any. Rights is a hash of the endpoint's names and
	// labels, which determine the access that policies grant to the endpoint; see [RightsOf].
	Endpoint, Rights string
	// Holder names the container or service, so that it can get the address that it last had; see [HolderOf].
	Holder string
}

// Address is an IP address that an IPAM driver allocated, with the prefix length of its subnet.
type Address struct {
	Prefix netip.Prefix
	Meta   map[string]string
}

// Store is a transactional key-value store. Keys are slash-separated paths.
type Store interface {
	// View runs fn on a consistent snapshot.
	View(context.Context, func(Tx) error) error
	// Update runs fn and commits all that it wrote, or nothing if fn fails. Against
	// a distributed store fn may run more than once.
	Update(context.Context, func(Tx) error) error
	Close() error
}

type optimisticKey struct{}

// Optimistic returns a context that lets a distributed store save round trips. Store.View then takes its snapshot at the
// first read, and Store.Update may first run its callback against stale or guessed values. The callback's writes are
// committed only if those values turn out to be current. Otherwise the callback is run again, and must then discard any
// side effects of its earlier run.
func Optimistic(ctx context.Context) context.Context {
	return context.WithValue(ctx, optimisticKey{}, true)
}

// IsOptimistic reports whether ctx comes from Optimistic.
func IsOptimistic(ctx context.Context) bool { return ctx.Value(optimisticKey{}) != nil }

// Tx reads and writes within one View or Update, and is invalid afterwards.
type Tx interface {
	// Get returns a copy of the value. A missing key is NotFound.
	Get(key string) ([]byte, error)
	// Put writes a value. It returns Forbidden in a read-only transaction (Store.View).
	Put(key string, value []byte) error
	// Delete removes a key; a missing key is not an error. It returns Forbidden in a read-only transaction (Store.View).
	Delete(key string) error
	// List returns the keys that start with prefix, in byte order, with copies of
	// their values.
	List(prefix string) ([]KeyValue, error)
}

// CheckWrite returns the error that Tx.Put and Tx.Delete must return if the transaction is read-only or the key is
// empty. Otherwise it returns nil.
func CheckWrite(key string, writable bool) error {
	switch {
	case !writable:
		return E("", Forbidden, fmt.Errorf("key %q: a view cannot write", key))
	case key == "":
		return E("", Invalid, errors.New("key: is empty"))
	}
	return nil
}

// SocketStore keeps the sockets of containers' DNS servers open across a daemon restart, so that queries queue up
// instead of being refused. Sockets are keyed by sandbox ID.
type SocketStore interface {
	// Take returns the sandbox's DNS sockets that an earlier daemon process stored, or nil if there are none. A second
	// call for the same sandbox returns nil. The caller owns the returned sockets, and the SocketStore keeps duplicates
	// open.
	Take(sandboxID string) (net.PacketConn, net.Listener)
	// Keep stores the sockets until Remove is called. Stored sockets keep their network namespace alive. The caller
	// still owns its copies.
	Keep(sandboxID string, packets net.PacketConn, streams net.Listener) error
	// Remove drops a sandbox's sockets from the store. It is not an error if there are none.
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
	// RequiresMAC reports whether the plugin needs the endpoint's MAC address in address requests.
	RequiresMAC(context.Context) (bool, error)
	// RequiresReplay reports whether all allocations must be requested again after the plugin or this process restarts.
	// That is the case for a plugin that does not remember its allocations.
	RequiresReplay(context.Context) (bool, error)
	// Restore registers a pool that the plugin allocated before this process started.
	Restore(Pool)
}
