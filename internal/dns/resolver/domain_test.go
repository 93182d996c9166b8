package resolver

import (
	"net/netip"
	"testing"
)

func TestWithDomain(t *testing.T) {
	address := []netip.Addr{netip.MustParseAddr("10.0.0.2")}
	names := NewNames([]Record{{Name: "Db.Shop", Addrs: address, Reverse: true}, {Name: "shop", Addrs: address}}, nil, nil)
	view := NewView(nil, WithDomain(names, "Shop", "Blog.default"), WithDomain(nil, "a", "b"))
	for name, want := range map[string]bool{
		"db.shop": true, "DB.blog.default.": true, "blog.default": false, "db.default": false, "web.blog.default": false, "db\x04blog.default": false,
	} {
		if _, known := view.Lookup(name); known != want {
			t.Errorf("%q is known: %t", name, known)
		}
	}
	if name, _ := view.LookupAddr(address[0]); name != "Db.Blog.default" {
		t.Errorf("the PTR name is %q", name)
	}
	if _, known := NewView(nil, names).Lookup("db.blog.default"); known {
		t.Error("the variant has changed the original")
	}
}
