package fastpath

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// Role says what a link is to the flow cache. Bridge ports need none, because they run the [Table]'s programs.
type Role int

// The roles. Only a cache that translates has the programs for RoutedTunnel and Uplink.
const (
	WireGuard Role = iota + 1
	RoutedTunnel
	Uplink
)

// programs returns the names of the role's ingress and egress programs.
func (r Role) programs() [2]string {
	switch r {
	case WireGuard:
		return [2]string{cacheProgDnetWgIn, cacheProgDnetWgOut}
	case RoutedTunnel:
		return [2]string{cacheProgDnetTunnelIn, cacheProgDnetTunnelOut}
	default:
		return [2]string{cacheProgDnetUplinkIn, cacheProgDnetUplinkOut}
	}
}

// Tunnel is a VXLAN link whose packets the cache may wrap and unwrap.
type Tunnel struct {
	Link, ID int
	Port     uint16
	// Routed is false for a bridge port.
	Routed bool
}

// CacheOptions configures a [Cache].
type CacheOptions struct {
	// Translate includes the programs for uplinks and NAT.
	Translate bool
	// IPsec says that the kernel has CONFIG_XFRM.
	IPsec bool
}

// Cache is the flow cache of one host. It needs Linux 6.6, for tcx. Invalidate may be called at any time; the other
// methods must not run concurrently.
type Cache struct {
	loaded *ebpf.Collection
	hooks  *ebpf.Map
	// attached holds the programs on each link, by index.
	attached map[int]attachment
	tunnels  map[Tunnel]bool
	// swept holds the state of each idle flow at the last sweep that updated conntrack.
	swept map[cacheFlow]cacheProgress

	mu      sync.Mutex // guards control, and is held while it is written to the kernel
	control cacheControl
}

type attachment struct {
	role  Role
	links []link.Link
}

// NewCache loads a flow cache, which at once takes over at all bridge ports from the programs of the [Table] with the
// shared maps.
func NewCache(shared Maps, options CacheOptions) (*Cache, error) {
	spec, err := loadCache()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(spec.Variables[cacheVarTranslating].Set(options.Translate), spec.Variables[cacheVarIpsec].Set(options.IPsec)); err != nil {
		return nil, err
	}
	ports, roles := []string{cacheProgDnetPortIn, cacheProgDnetPortOut}, []Role{WireGuard, RoutedTunnel, Uplink}
	if !options.Translate {
		roles, spec.Maps[cacheMapDnetNat].MaxEntries = roles[:1], 1
	}
	names := ports
	for _, role := range roles {
		names = append(names, role.programs()[0], role.programs()[1])
	}
	c := &Cache{attached: make(map[int]attachment), tunnels: make(map[Tunnel]bool)}
	if c.loaded, err = loadSome(spec, shared, names...); err != nil {
		return nil, err
	}
	c.hooks, err = shared[forwardMapDnetHooks].Clone()
	for hook, name := range ports {
		if err == nil {
			err = c.hooks.Put(uint32(hook), c.loaded.Programs[name])
		}
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("hook the flow cache into the fast path: %w", err)
	}
	return c, nil
}

// Attach gives the links their programs, by index in the calling thread's namespace, and takes them from all other
// links. It returns the error of each link that it has left without.
func (c *Cache) Attach(roles map[int]Role) map[int]error {
	for index, a := range c.attached {
		if roles[index] != a.role || !a.isIntact() {
			a.close()
			delete(c.attached, index)
		}
	}
	failed := make(map[int]error)
	for index, role := range roles {
		if _, there := c.attached[index]; there {
			continue
		}
		if a, err := c.attach(index, role); err != nil {
			failed[index] = err
		} else {
			c.attached[index] = a
		}
	}
	return failed
}

// attach appends the programs to those that the link has, so that other programs still see every packet.
func (c *Cache) attach(index int, role Role) (attachment, error) {
	a := attachment{role: role}
	for i, hook := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
		l, err := link.AttachTCX(link.TCXOptions{Interface: index, Program: c.loaded.Programs[role.programs()[i]], Attach: hook, Anchor: link.Tail()})
		if err != nil {
			a.close()
			return attachment{}, err
		}
		a.links = append(a.links, l)
	}
	return a, nil
}

// isIntact reports false once the link has gone, or another program has detached ours.
func (a attachment) isIntact() bool {
	for _, l := range a.links {
		if info, err := l.Info(); err != nil || info.TCX() == nil || info.TCX().Ifindex == 0 {
			return false
		}
	}
	return true
}

func (a attachment) close() {
	for _, l := range a.links {
		_ = l.Close() // closing a BPF descriptor reports no useful error
	}
}

// SetTunnels replaces the set of tunnels.
func (c *Cache) SetTunnels(want map[Tunnel]bool) error {
	byName, byLink := c.loaded.Maps[cacheMapDnetTunnels], c.loaded.Maps[cacheMapDnetVnis]
	var errs []error
	for t := range c.tunnels {
		if !want[t] {
			errs = append(errs, byName.Delete(t.name()), byLink.Delete(uint32(t.Link)))
		}
	}
	for t := range want {
		if c.tunnels[t] {
			continue
		}
		value := cacheTunnel{Link: uint32(t.Link)}
		if t.Routed {
			value.Routed = 1
		}
		errs = append(errs, byName.Put(t.name(), value), byLink.Put(value.Link, t.name()))
	}
	c.tunnels = maps.Clone(want)
	return errors.Join(errs...)
}

func (t Tunnel) name() cacheTunnelName {
	return cacheTunnelName{
		Id:   binary.NativeEndian.Uint32(binary.BigEndian.AppendUint32(nil, uint32(t.ID)<<8)),
		Port: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, t.Port)),
	}
}

// Invalidate ends all leases, so that the next packet of each flow takes the full path.
func (c *Cache) Invalidate() { c.update(func() { c.control.Epoch++ }) }

// AllowTranslation lets the cache learn NAT translations for the duration d. The caller must call it again with each
// [Cache.Sweep], so that caching stops if the sweeps stop.
func (c *Cache) AllowTranslation(d time.Duration) {
	c.update(func() { c.control.TranslateUntil = uint64(monotonic() + d) })
}

func (c *Cache) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	_ = c.loaded.Maps[cacheMapDnetControl].Put(uint32(0), &c.control) // an array's element exists until Close
}

// monotonic returns the time as the programs see it.
func monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every kernel has this clock
	return time.Duration(now.Nano())
}

// Stop removes the programs from all links and ports. The entries stay readable.
func (c *Cache) Stop() {
	c.Invalidate()
	c.AllowTranslation(-FlowTime)
	if c.hooks != nil {
		for hook := range c.hooks.MaxEntries() {
			_ = c.hooks.Delete(hook) // it may be empty
		}
	}
	c.Attach(nil)
}

// Close stops the cache and frees it.
func (c *Cache) Close() {
	c.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.hooks.Close() // closing a BPF descriptor reports no useful error
	c.loaded.Close()
}
