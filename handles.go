package libnetwork

import (
	"runtime"
	"sync"
	"weak"

	"github.com/docker/libnetwork/internal/cnm"
)

// handles caches one handle (the value behind a Network, Endpoint or Sandbox interface) per object, so that callers can
// compare handles with == and use them as map keys. The references are weak because a repair or another host can delete
// an object without going through its handle.
type handles[K comparable, H any] struct {
	mu   sync.Mutex
	live map[K]weak.Pointer[H]
}

func (h *handles[K, H]) get(key K, create func() *H) *H {
	h.mu.Lock()
	defer h.mu.Unlock()
	if handle := h.live[key].Value(); handle != nil {
		return handle
	}
	if h.live == nil {
		h.live = make(map[K]weak.Pointer[H])
	}
	handle := create()
	h.live[key] = weak.Make(handle)
	runtime.AddCleanup(handle, h.forget, key)
	return handle
}

func (h *handles[K, H]) forget(key K) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.live[key].Value() == nil { // the key may already refer to a newer handle, which must stay
		delete(h.live, key)
	}
}

// networkKey identifies a network by ID and creation time, because callers can reuse the ID of a deleted network.
type networkKey struct {
	id      string
	created int64
}

func (c *controller) network(rec *cnm.Network) *network {
	n := c.networks.get(networkKey{rec.ID, rec.Created.UnixNano()}, func() *network { return &network{c: c} })
	n.last.Store(rec)
	return n
}

func (n *network) endpoint(rec *cnm.Endpoint) *endpoint {
	ep := n.c.endpoints.get(rec.ID, func() *endpoint { return &endpoint{n: n} })
	ep.last.Store(rec)
	return ep
}

func (c *controller) sandbox(rec *cnm.Sandbox) *sandbox {
	sb := c.sandboxes.get(rec.ID, func() *sandbox { return &sandbox{c: c} })
	sb.last.Store(rec)
	return sb
}
