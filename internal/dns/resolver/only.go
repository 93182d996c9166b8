package resolver

import (
	"net/netip"
	"slices"
)

// Only returns a view that knows only the addresses for which isVisible returns true at the time of a query. A name without
// such an address does not exist in it. A nil function hides nothing.
func (v *View) Only(isVisible func(netip.Addr) bool) *View {
	return &View{layers: v.layers, isVisible: isVisible}
}

// visiblePart returns a node's records that the view shows, or nil if there are none.
func (v *View) visiblePart(at *node) *node {
	if at == nil || v.isVisible == nil {
		return at
	}

	part := &node{}
	v.copyVisible(&part.v4, &at.v4)
	v.copyVisible(&part.v6, &at.v6)
	part.services = slices.DeleteFunc(slices.Clone(at.services), func(t target) bool { return !v.showsTarget(t) })

	if part.v4.count+part.v6.count+len(part.services) == 0 {
		return nil
	}
	return part
}

func (v *View) copyVisible(to, from *addresses) {
	to.ordered = true // appendTo has rotated them
	for _, address := range from.appendTo(nil) {
		if v.isVisible(address) {
			to.packed = append(to.packed, address.AsSlice()...)
			to.count++
		}
	}
}

// showsTarget reports whether an address of an SRV record's target is visible.
func (v *View) showsTarget(t target) bool {
	return slices.ContainsFunc(v.layers, func(layer *Names) bool {
		at := layer.node([]byte(t.key))
		return at != nil && slices.ContainsFunc(at.v6.appendTo(at.v4.appendTo(nil)), v.isVisible)
	})
}
