package resolvconf_test

import (
	"bytes"
	"errors"
	"flag"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files instead of comparing with them")

var listener = netip.MustParseAddr("127.0.0.11")

func addresses(texts ...string) []netip.Addr {
	var out []netip.Addr
	for _, text := range texts {
		out = append(out, netip.MustParseAddr(text))
	}
	return out
}

func override(t *testing.T, f *resolvconf.File, servers []netip.Addr, search, options []string) {
	t.Helper()
	if err := f.Override(servers, search, options); err != nil {
		t.Fatal(err)
	}
}

func TestTransform(t *testing.T) {
	tests := []struct {
		name, origin string
		change       func(*testing.T, *resolvconf.File)
	}{
		{"empty", "", func(*testing.T, *resolvconf.File) {}},
		{"plain", "plain.conf", func(*testing.T, *resolvconf.File) {}},
		{"plain-ipv4", "plain.conf", func(_ *testing.T, f *resolvconf.File) { f.DropLoopback(); f.DropIPv6() }},
		{"plain-internal", "plain.conf", func(_ *testing.T, f *resolvconf.File) { f.Internal(listener, 0, both) }},
		{"stub", "stub.conf", func(_ *testing.T, f *resolvconf.File) { f.DropLoopback(); f.DropIPv6() }},
		{"stub-internal", "stub.conf", func(_ *testing.T, f *resolvconf.File) { f.Internal(listener, 0, both) }},
		{"many", "many.conf", func(_ *testing.T, f *resolvconf.File) { f.DropLoopback() }},
		{"many-internal", "many.conf", func(_ *testing.T, f *resolvconf.File) { f.Internal(listener, 0, both) }},
		{"odd", "odd.conf", func(_ *testing.T, f *resolvconf.File) { f.DropLoopback() }},
		{"odd-internal", "odd.conf", func(_ *testing.T, f *resolvconf.File) { f.Internal(listener, 5, both) }},
		{"override", "plain.conf", func(t *testing.T, f *resolvconf.File) {
			override(t, f, addresses("127.0.0.1", "9.9.9.9"), []string{"a.example b.example", "c.example"}, []string{"ndots:3"})
			f.DropLoopback()
		}},
		{"override-clears-search", "plain.conf", func(t *testing.T, f *resolvconf.File) { override(t, f, nil, []string{"."}, nil) }},
		{"override-internal", "stub.conf", func(t *testing.T, f *resolvconf.File) {
			override(t, f, addresses("127.0.0.1", "127.0.0.11"), nil, nil)
			f.Internal(listener, -1, both)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var origin []byte
			if test.origin != "" {
				var err error
				if origin, err = os.ReadFile(filepath.Join("testdata", test.origin)); err != nil {
					t.Fatal(err)
				}
			}
			file := resolvconf.Parse(origin)
			test.change(t, &file)
			got := file.Render("/etc/resolv.conf")
			compareGolden(t, test.name, got)
			if again := file.Render("/etc/resolv.conf"); !bytes.Equal(got, again) {
				t.Errorf("rendered again:\n%s", again)
			}
			if resolvconf.Modified(got) {
				t.Error("the text counts as modified")
			}
		})
	}
}

func compareGolden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *rewrite {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", path, diff)
	}
}

func TestParse(t *testing.T) {
	tests := []struct {
		name, content string
		want          resolvconf.File
	}{
		{"empty", "", resolvconf.File{}},
		{"comments", "# nameserver 10.0.0.1\n;nameserver 10.0.0.2\n", resolvconf.File{}},
		{"zone", "nameserver fe80::1%eth0\n", resolvconf.File{Servers: addresses("fe80::1%eth0")}},
		{"no line end", "nameserver 10.0.0.1", resolvconf.File{Servers: addresses("10.0.0.1")}},
		{"carriage return", "nameserver 10.0.0.1\r\nsearch a\r\n", resolvconf.File{Servers: addresses("10.0.0.1"), Search: []string{"a"}}},
		{"tabs", "nameserver\t10.0.0.1\t\nsearch\ta\tb\n", resolvconf.File{Servers: addresses("10.0.0.1"), Search: []string{"a", "b"}}},
		{"keyword does not start the line", " nameserver 10.0.0.1\n", resolvconf.File{}},
		{"longer keyword", "nameservers 10.0.0.1\n", resolvconf.File{}},
		{"search after domain", "domain a\nsearch b c\n", resolvconf.File{Search: []string{"b", "c"}}},
		{"domain after search", "search b c\ndomain a x\n", resolvconf.File{Search: []string{"a"}}},
		{"search without values", "search a\nsearch\nsearch \ndomain\t\n", resolvconf.File{Search: []string{"a"}}},
		{"options add up", "options a b\noptions c\n", resolvconf.File{Options: []string{"a", "b", "c"}}},
		{"comment behind values", "search a # b\noptions c ;d\nnameserver #10.0.0.1\n", resolvconf.File{Search: []string{"a"}, Options: []string{"c"}}},
		{"not an address", "nameserver 10.0.0\nnameserver example\n", resolvconf.File{}},
		{"order and repetition", "nameserver 10.0.0.2\nnameserver 10.0.0.1\nnameserver 10.0.0.2\n", resolvconf.File{Servers: addresses("10.0.0.2", "10.0.0.1", "10.0.0.2")}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if diff := compare(test.want, resolvconf.Parse([]byte(test.content))); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func compare(want, got resolvconf.File) string {
	return cmp.Diff(want, got, cmpopts.IgnoreUnexported(resolvconf.File{}), cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty())
}

// both is a container with addresses of both families.
var both = resolvconf.Container{IPv4: true, IPv6: true}

// TestInternal has an external for each server: "host" is asked from there, "container" from
// the container only, and "either" from the container if that reaches it.
func TestInternal(t *testing.T) {
	local := both
	local.Local = func(a netip.Addr) bool { return a == netip.MustParseAddr("192.0.2.1") }
	only4, only6 := resolvconf.Container{IPv4: true}, resolvconf.Container{IPv6: true}
	tests := []struct {
		name      string
		file      string
		given     []netip.Addr
		container resolvconf.Container
		want      string
	}{
		{"none", "", nil, both, "127.0.0.1 host"},
		{"only what libc passes over", "nameserver x\n nameserver 10.0.0.1\n", nil, both, "127.0.0.1 host"},
		{"host's loopback", "nameserver 127.0.0.53\nnameserver 10.0.0.1\nnameserver ::1\n", nil, both, "127.0.0.53 host, 10.0.0.1 either, ::1 host"},
		{"host itself", "nameserver 0.0.0.0\nnameserver ::\n", nil, both, "127.0.0.1 host, ::1 host"},
		{"host's interface", "nameserver fe80::1%eth0\n", nil, both, "fe80::1%eth0 host"},
		{"link-local", "nameserver fe80::1\nnameserver 169.254.169.253\n", nil, both, "fe80::1 host, 169.254.169.253 host"},
		{"host's address", "nameserver 192.0.2.1\nnameserver 192.0.2.2\n", nil, local, "192.0.2.1 host, 192.0.2.2 either"},
		{"IPv4 only", "nameserver fd00::53\nnameserver 10.0.0.1\n", nil, only4, "fd00::53 host, 10.0.0.1 either"},
		{"IPv6 only", "nameserver fd00::53\nnameserver 10.0.0.1\nnameserver ::ffff:10.0.0.2\n", nil, only6, "fd00::53 either, 10.0.0.1 host, ::ffff:10.0.0.2 host"},
		{"given", "nameserver 10.0.0.1\n", addresses("10.0.0.3", "fd00::53"), only4, "10.0.0.3 container, fd00::53 host"},
		{"given, of the container itself", "nameserver 10.0.0.1\n", addresses("127.0.0.1", "::1", "fe80::1%eth0", "::"), only4,
			"127.0.0.1 container, ::1 container, fe80::1%eth0 container, :: container"},
		{"itself", "", addresses("127.0.0.11", "10.0.0.1"), both, "10.0.0.1 container"},
		{"the host's server on the same address", "nameserver 127.0.0.11\n", nil, both, "127.0.0.11 host"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file := resolvconf.Parse([]byte(test.file))
			override(t, &file, test.given, nil, nil)
			var got []string
			for _, server := range file.Internal(listener, 0, test.container).Servers {
				got = append(got, server.Addr.String()+map[[2]bool]string{{true, false}: " host", {false, false}: " container", {false, true}: " either"}[[2]bool{server.Host, server.Fallback}])
			}
			if diff := cmp.Diff(test.want, strings.Join(got, ", ")); diff != "" {
				t.Errorf("servers (-want +got):\n%s", diff)
			}
			file.DropLoopback() // must not drop the embedded resolver
			file.DropIPv6()
			if diff := compare(resolvconf.File{Servers: []netip.Addr{listener}, Options: []string{"ndots:0"}}, file); diff != "" {
				t.Errorf("file (-want +got):\n%s", diff)
			}
		})
	}
}

// TestOptionsOfTheHost separates the host's names and servers from what clients need.
func TestOptionsOfTheHost(t *testing.T) {
	type manner struct {
		timeout time.Duration
		stream  bool
	}
	for _, test := range []struct {
		name, host, given string
		ndots             int
		manner            manner
		want              string
	}{
		{"none", "", "", 0, manner{}, "ndots:0"},
		{"no default for ndots", "ndots:3", "", -1, manner{}, ""},
		{"ndots of the host", "ndots:1 edns0 trust-ad", "", 0, manner{}, "edns0 trust-ad ndots:0"},
		{"ndots of the container", "ndots:1", "ndots:2", 0, manner{}, "ndots:2"},
		{"all sorts", "edns0 trust-ad rotate use-vc timeout:1 attempts:1 single-request no-tld-query no-aaaa", "", 0, manner{time.Second, true}, "edns0 trust-ad single-request ndots:0"},
		{"a host that waits longer", "timeout:10 attempts:5", "", 0, manner{10 * time.Second, false}, "timeout:10 attempts:5 ndots:0"},
		{"beyond bounds", "timeout:600", "", 0, manner{30 * time.Second, false}, "timeout:600 ndots:0"},
		{"makes no sense", "timeout:x timeout: attempts", "", 0, manner{}, "ndots:0"},
		{"given beside the host's", "use-vc timeout:2", "ndots:2", 0, manner{2 * time.Second, true}, "ndots:2"},
		{"given over the host's", "timeout:2", "timeout:3 rotate", 0, manner{3 * time.Second, false}, "timeout:3 rotate ndots:0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			// In several lines, the last one without an end.
			file := resolvconf.Parse([]byte("nameserver 10.0.0.1\noptions " + strings.ReplaceAll(test.host, " ", "\noptions ")))
			override(t, &file, nil, nil, strings.Fields(test.given))
			got := file.Internal(listener, test.ndots, both)
			if (manner{got.Timeout, got.Stream}) != test.manner {
				t.Errorf("servers are asked with %+v, want %+v", got, test.manner)
			}
			if options := strings.Join(file.Options, " "); options != test.want {
				t.Errorf("options %q, want %q", options, test.want)
			}
		})
	}
}

func TestDrops(t *testing.T) {
	content := []byte("nameserver 127.0.0.1\nnameserver 127.1.2.3\nnameserver ::1\nnameserver 0.0.0.0\nnameserver ::\nnameserver ::ffff:127.0.0.1\nnameserver 10.0.0.1\nnameserver fd00::1\nnameserver fe80::1%eth0\n")
	file := resolvconf.Parse(content)
	file.DropLoopback()
	if diff := compare(resolvconf.File{Servers: addresses("10.0.0.1", "fd00::1", "fe80::1%eth0")}, file); diff != "" {
		t.Errorf("without loopback (-want +got):\n%s", diff)
	}
	file.DropIPv6()
	if diff := compare(resolvconf.File{Servers: addresses("10.0.0.1")}, file); diff != "" {
		t.Errorf("without IPv6 (-want +got):\n%s", diff)
	}
}

func TestInvalidOverride(t *testing.T) {
	tests := []struct {
		name            string
		servers         []netip.Addr
		search, options []string
		want            string
	}{
		{"server", []netip.Addr{{}}, nil, nil, `override resolv.conf: name server "invalid IP": is not an address: give one`},
		{"zone", []netip.Addr{netip.MustParseAddr("fe80::1%a\nb")}, nil, nil, `override resolv.conf: name server "fe80::1%a\nb": is not an address: give one`},
		{"search", nil, []string{"a\nnameserver 6.6.6.6"}, nil, `override resolv.conf: search domain "a\nnameserver 6.6.6.6": holds a control character: leave it out`},
		{"options", nil, nil, []string{"ndots:1", "# x"}, `override resolv.conf: option "# x": holds a comment: leave it out`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file := resolvconf.Parse([]byte("nameserver 10.0.0.1\n"))
			before := file.Render("x")
			valid := addresses("9.9.9.9")
			err := file.Override(append(valid, test.servers...), append([]string{"valid"}, test.search...), append([]string{"valid"}, test.options...))
			if !errors.Is(err, cnm.Invalid) || err.Error() != test.want {
				t.Errorf("error %v, want %s", err, test.want)
			}
			if after := file.Render("x"); !bytes.Equal(before, after) {
				t.Errorf("the file has changed:\n%s", after)
			}
		})
	}
}

func TestCopyIsIndependent(t *testing.T) {
	// With three notes and three options there is room for a fourth in the lists.
	original := resolvconf.Parse([]byte("nameserver 127.0.0.1\nnameserver 10.0.0.1\nnameserver x\nnameserver y\nnameserver z\noptions a\noptions b\noptions c\n"))
	before := original.Render("x")
	one, two := original, original
	one.DropLoopback()
	two.Internal(listener, 3, both)
	one.Internal(listener, 0, both)
	if after := original.Render("x"); !bytes.Equal(before, after) {
		t.Errorf("the original became:\n%s", after)
	}
	if text := one.Render("x"); bytes.Contains(text, []byte("ndots:3")) || !bytes.Contains(text, []byte("127.0.0.1: on the host")) {
		t.Errorf("one copy shows in the other:\n%s", text)
	}
}

// TestOriginFromAnotherContainer has a file of ours for the origin: its comments are
// about another container.
func TestOriginFromAnotherContainer(t *testing.T) {
	outer := resolvconf.Parse([]byte("nameserver 10.0.0.1\nnameserver 127.0.0.1\n# mine\n"))
	outer.DropLoopback()
	inner := resolvconf.Parse(outer.Render("outside"))
	plain := resolvconf.Parse([]byte("nameserver 10.0.0.1\n# mine\n"))
	if diff := cmp.Diff(string(plain.Render("inside")), string(inner.Render("inside"))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestModified(t *testing.T) {
	file := resolvconf.Parse([]byte("nameserver 10.0.0.1\n"))
	content := string(file.Render("/etc/resolv.conf"))
	quoting := resolvconf.Parse([]byte("# see # libnetwork: hash 0\n"))
	tests := []struct {
		name, content string
		want          bool
	}{
		{"as written", content, false},
		{"a comment like the hash", string(quoting.Render("x")), false},
		{"interrupted write", content + "\n\n\n", false},
		{"made by the user", "nameserver 10.0.0.1\n", true},
		{"empty", "", true},
		{"line behind", content + "nameserver 10.0.0.2\n", true},
		{"line before", "nameserver 10.0.0.2\n" + content, true},
		{"cut off", content[:len(content)-3], true},
		{"written twice", content + content, true},
	}
	for _, test := range tests {
		if got := resolvconf.Modified([]byte(test.content)); got != test.want {
			t.Errorf("%s: modified %v, want %v", test.name, got, test.want)
		}
	}
}

func TestWriteFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "container", "resolv.conf")
	for _, content := range []string{"nameserver 10.0.0.1\nsearch a\n", "nameserver 10.0.0.2\n"} {
		if err := resolvconf.WriteFile(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != content {
			t.Errorf("file holds %q, error %v", got, err)
		}
	}
	if err := resolvconf.WriteFile(filepath.Dir(path), nil); !errors.Is(err, cnm.Invalid) {
		t.Errorf("write to a folder: error %v, want kind %q", err, cnm.Invalid)
	}
}
