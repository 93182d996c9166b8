package importrules

import (
	"fmt"
	"strings"
	"testing"
)

// importing returns a file of our own making that imports one package.
func importing(t *testing.T, pkg, name, path string) file {
	t.Helper()
	return parse(t, pkg, name, fmt.Sprintf("package x\n\nimport _ %q\n", path))
}

func TestImportRulesBite(t *testing.T) {
	for _, test := range []struct {
		pkg, file, path string
		// says is part of the complaint; empty means that the import is fine.
		says string
	}{
		{"internal/netstate", "a.go", "net/netip", ""},
		{"internal/netstate", "a.go", "golang.org/x/text", "netstate is vocabulary"},
		{"internal/netstate", "a.go", module + "/internal/cnm", "netstate is vocabulary"},
		{"internal/netstate", "a_test.go", "pgregory.net/rapid", ""},
		{"internal/netstate", "a_test.go", module + "/internal/netstate", ""},
		{"internal/netstate", "a_test.go", module + "/internal/cnm", "netstate is vocabulary"},

		{"internal/cnm", "a.go", module + "/internal/netstate", ""},
		{"internal/cnm", "a.go", "github.com/google/go-cmp/cmp", "cnm is vocabulary"},
		{"internal/cnm", "a.go", module + "/internal/util/undo", ""},
		{"internal/cnm", "a.go", module + "/internal/util/label", "cnm is vocabulary"},
		{"internal/core", "a.go", module + "/internal/feature/publish", "by their contract"},
		{"internal/drivers/bridge", "a.go", module + "/internal/feature/publish", "features are used by the engine"},
		{"internal/feature/service", "a.go", module + "/internal/kernel", "features describe parts"},
		{"internal/feature/service", "a.go", module + "/internal/kernel/nft", "features describe parts"},
		{"internal/feature/service", "a.go", module + "/internal/kernel/sys", ""},
		{"engine", "a.go", module + "/internal/datastore/etcd", "if it imports their packages"},
		{"engine", "a.go", module + "/internal/ipams/dhcp", "if it imports their packages"},

		{"internal/diag/doctor", "a.go", module + "/internal/diag/why", ""},
		{"internal/diag/why", "a.go", module + "/internal/diag/metrics", "share code through diag"},
		{"internal/diag/doctor", "a.go", "github.com/prometheus/client_golang/prometheus", "only diag/metrics"},

		{"internal/kernel", "a.go", "golang.org/x/sys/unix", ""},
		{"internal/kernel/rtnl", "a.go", "github.com/vishvananda/netlink/nl", ""},
		{"internal/kernel/rtnl", "a.go", module + "/internal/kernel/netns", ""},
		{"internal/kernel/rtnl", "a.go", module + "/internal/dns/etchosts", "kernel knows the vocabulary"},
		{"internal/kernel", "a_test.go", module + "/internal/drivers/bridge", "kernel knows the vocabulary"},

		{"internal/dns/resolver", "a.go", "github.com/miekg/dns", ""},
		{"internal/dns/resolver", "a.go", module + "/internal/cnm", ""},
		{"internal/dns/resolver", "a.go", "golang.org/x/net/ipv4", "gets its sockets from outside"},
		{"internal/dns/resolver", "a.go", module + "/internal/kernel/netns", "gets its sockets from outside"},

		{"internal/plugin", "a.go", module + "/internal/cnm", ""},
		{"internal/plugin", "a.go", module + "/internal/kernel/hangup", ""},
		{"internal/plugin", "a.go", module + "/internal/kernel/netns", "knows nothing of what they mean"},
		{"internal/plugin", "a.go", module + "/internal/drivers/remote", "knows nothing of what they mean"},
		{"internal/plugin", "a_test.go", module + "/internal/plugin/plugintest", ""},
		{"internal/plugin", "a.go", module + "/internal/plugin/plugintest", "imported by tests only"},
		{"internal/plugin", "a.go", module, "only programs of 2017 import the root"},
		{"internal/runtimes/docker/server", "a.go", module, "only programs of 2017 import the root"},
		{"internal/drivers/remote", "a.go", module + "/internal/plugin", ""},
		{"internal/datastore/versioned", "a.go", module + "/internal/datastore/remotestore", ""},
		{"internal/datastore/remotestore", "a.go", "github.com/go-zookeeper/zk", "no client of servers"},
		{"internal/datastore/discovery", "a.go", module + "/internal/cnm", ""},
		{"internal/datastore/discovery", "a_test.go", module + "/internal/datastore/etcd", ""},
		{"internal/datastore/discovery", "a.go", module + "/internal/datastore/etcd", "by their contract"},
		{"internal/ipams/shared", "a.go", module + "/internal/datastore/remotestore", "by their contract"},
		{"internal/datastore/etcd", "a_test.go", module + "/test/storeserver", ""},
		{"internal/datastore/etcd", "a.go", module + "/test/storeserver", "by tests only"},

		{"internal/drivers/bridge", "a.go", "syscall", ""},
		{"internal/drivers/bridge", "a.go", "golang.org/x/sys/unix", "below kernel/"},
		{"internal/drivers/bridge", "a_test.go", "github.com/vishvananda/netlink", "below kernel/"},
		{"internal/ipams/builtin", "a_windows.go", "github.com/vishvananda/netns", "below kernel/"},
		{"internal/netstate/firewall", "a.go", "github.com/google/nftables/expr", "below kernel/"},
		{"service", "a.go", "github.com/moby/ipvs", "below kernel/"},
		{".", "a.go", "golang.org/x/sys/unix", "below kernel/"},
		{"kernels", "a.go", "golang.org/x/sys/unix", "below kernel/"},
		{"test/demo", "a.go", "github.com/vishvananda/netlink", ""},

		{"internal/drivers/bridge", "a.go", module + "/netlabel", "decoded at the boundary"},
		{"internal/drivers/bridge", "a.go", module + "/internal/util/label", ""},
		{"internal/util/label", "a.go", module + "/types", "decoded at the boundary"},
		{"internal/datastore/bolt", "a.go", module + "/datastore", "decoded at the boundary"},

		{"internal/dns/resolvconf", "a_test.go", module + "/options", "decoded at the boundary"},
		{"anything/new", "a.go", module + "/config", "decoded at the boundary"},
		{"config", "a.go", module + "/cluster", ""},
		{".", "a.go", module + "/config", ""},
		{"portallocator", "a.go", module + "/types", ""},
		{"drivers/remote/api", "a.go", module + "/driverapi", ""},
		{".", "a.go", module + "/ipamutils", ""},
		{".", "a.go", module + "/portallocator", "does not use it"},
		{"internal/core", "a.go", module + "/resolvconf/dns", "does not use it"},
		{"config", "a.go", module + "/ipamutils", ""},
		{"httpapi", "a.go", module + "/types", "decoded at the boundary"},
		{"internal/httpserver", "a.go", module + "/netlabel", "decoded at the boundary"},

		{"internal/drivers/bridge", "a.go", module, "only programs of 2017 import the root"},
		{"internal/dns/etchosts", "a_test.go", module, "only programs of 2017 import the root"},
		{"config", "a.go", module, "only programs of 2017 import the root"},
		{".", "a_test.go", module, ""},
		{"cmd/dnetd/internal/daemon", "a.go", module, "only programs of 2017 import the root"},
		{"test/demo", "a.go", module, ""},

		{"internal/drivers/bridge", "a.go", module + "/internal/drivers/host", "implementations of one contract"},
		{"internal/drivers/bridge", "a_test.go", module + "/internal/drivers/host", "implementations of one contract"},
		{"internal/drivers/bridge/deep", "a.go", module + "/internal/drivers/bridge", ""},
		{"internal/ipams/null", "a.go", module + "/internal/ipams/builtin/set", "implementations of one contract"},
		{"internal/drivers/bridge", "a.go", module + "/internal/ipams/builtin", ""},
		{"internal/util/undo", "a.go", module + "/internal/util/label", ""},

		{"internal/dns/resolver", "a_test.go", module + "/internal/util/faketime", ""},
		{"internal/dns/resolver", "a_test.go", "testing/synctest", "use faketime"},
		{"internal/dns/resolver", "a.go", module + "/internal/util/faketime", "by tests only"},

		{"internal/datastore/bolt", "a_test.go", module + "/internal/datastore/storetest", ""},
		{"internal/datastore/bolt", "a.go", module + "/internal/datastore/storetest", "by tests only"},
		{".", "a.go", module + "/internal/kernel/kerneltest", "by tests only"},
		{"test/demo", "a.go", module + "/internal/kernel/kerneltest", ""},
	} {
		got := strings.Join(brokenImports(importing(t, test.pkg, test.file, test.path)), "\n")
		if test.says == "" && got != "" {
			t.Errorf("%s/%s may not import %s: %s", test.pkg, test.file, test.path, got)
		}
		if !strings.Contains(got, test.says) {
			t.Errorf("%s/%s imports %s: got %q, want %q", test.pkg, test.file, test.path, got, test.says)
		}
	}
}

func TestLinkedBites(t *testing.T) {
	for path, fine := range map[string]bool{
		"net/http": true, "vendor/golang.org/x/net/http2/hpack": true, module + "/client": true, "github.com/spf13/cobra": true,
		module + "/cmd/dnet": true, module + "/cmd/internal/settings": true, module + "/internal/kernel/enter": true,
		"github.com/spf13/cobra/doc": false, "github.com/prometheus/client_golang/prometheus": false, "go.etcd.io/bbolt": false,
		"github.com/google/nftables": false, "github.com/vishvananda/netlink": false, "go.etcd.io/etcd/client/v3": false,
		"github.com/BurntSushi/toml": false, module: false, module + "/internal/kernel": false, module + "/config": false, module + "/internal/diag": false,
		module + "/cmd/dnetd/internal/daemon": false,
	} {
		if got := notToBeLinked("cmd/dnet", path); (got == "") != fine {
			t.Errorf("%s: got %q", path, got)
		}
	}
	for path, fine := range map[string]bool{"net": true, "net/http": false, module + "/internal/runtimes/cni": true, module + "/engine": false} {
		if got := notToBeLinked("cmd/dnet-cni-client", path); (got == "") != fine {
			t.Errorf("%s: got %q", path, got)
		}
	}
}

func TestSizesBite(t *testing.T) {
	function := func(lines int) string { return "func f() {" + strings.Repeat("\n", lines-1) + "}\n" }
	for _, test := range []struct {
		name, source string
		complaints   int
	}{
		{"a.go", "package x\n" + function(maxFunction), 0},
		{"a.go", "package x\n" + function(maxFunction+1), 1},
		{"a.go", "package x\n\ntype y int\n\nfunc (y) f() {" + strings.Repeat("\n", maxFunction) + "}\n", 1},
		{"a_test.go", "package x\n" + function(maxTestFunction), 0},
		{"a_test.go", "package x\n" + function(maxTestFunction+1), 1},
		{"a.go", "package x" + strings.Repeat("\n", maxFile), 0},
		{"a.go", "package x" + strings.Repeat("\n", maxFile+1), 1},
		{"a.go", "package x" + strings.Repeat("\n// more", maxFile), 1},
		{"a_test.go", "package x" + strings.Repeat("\n", maxFile+1), 1},
	} {
		if got := tooLong(parse(t, "x", test.name, test.source)); len(got) != test.complaints {
			t.Errorf("%s of %d lines: %d complaints, want %d: %q",
				test.name, strings.Count(test.source, "\n"), len(got), test.complaints, got)
		}
	}
}

func TestInitBites(t *testing.T) {
	for source, complaints := range map[string]int{
		"package x\n\nfunc init() {}\n":                            1,
		"package x\n\nfunc init() {}\n\nfunc init() {}\n":          2,
		"package x\n\ntype y int\n\nfunc (y) init() {}\n":          0,
		"package x\n\nfunc initial() { var init int; _ = init }\n": 0,
	} {
		if got := initFunctions(parse(t, "x", "a.go", source)); len(got) != complaints {
			t.Errorf("%q: %q, want %d complaints", source, got, complaints)
		}
	}
}

func TestPackageCommentsBite(t *testing.T) {
	const documented, bare = "// Package x is documented.\npackage x\n", "package x\n"
	for _, test := range []struct {
		name       string
		sources    map[string]string
		complaints int
	}{
		{"one of two files", map[string]string{"a.go": bare, "b.go": documented}, 0},
		{"a program", map[string]string{"a.go": "// Command y does it.\npackage main\n"}, 0},
		{"nowhere", map[string]string{"a.go": bare, "b.go": bare}, 1},
		{"another comment", map[string]string{"a.go": "// Copyright.\npackage x\n"}, 1},
		{"another name", map[string]string{"a.go": "// Package y is documented.\npackage x\n"}, 1},
		{"in a test only", map[string]string{"a.go": bare, "a_test.go": documented}, 1},
		{"tests only", map[string]string{"a_test.go": documented, "b_test.go": bare}, 0},
	} {
		var files []file
		for name, source := range test.sources {
			files = append(files, parse(t, "x", name, source))
		}
		if got := undocumented(files); len(got) != test.complaints {
			t.Errorf("%s: %q, want %d complaints", test.name, got, test.complaints)
		}
	}
}

func TestDependenciesBite(t *testing.T) {
	const page = "Text that names example.org/c.\n\n| module | for |\n|---|---|\n| example.org/a | this |\n"
	for _, test := range []struct {
		modules    []string
		complaints int
	}{
		{[]string{"example.org/a"}, 0},
		{[]string{"example.org/a", "example.org/b"}, 1},
		{[]string{"example.org/a", "example.org/c"}, 1},
		{nil, 1},
		{[]string{"example.org/b"}, 2},
	} {
		if got := unexplained(test.modules, page); len(got) != test.complaints {
			t.Errorf("%q: %q, want %d complaints", test.modules, got, test.complaints)
		}
	}
}

func TestMisplacedBites(t *testing.T) {
	const page = "| example.org/a | library | x | y |\n| example.org/b | programs | x | y |\n| example.org/c | tests | x | y |\n"
	a, b := map[string]bool{"example.org/a": true}, map[string]bool{"example.org/b": true}
	if got := misplaced(page, place{"library", a}, place{"stores", a}, place{"programs", b}, place{"old API", b}); len(got) > 0 {
		t.Errorf("complaints %q, want none", got)
	}
	if got := misplaced(page, place{"stores", a}); len(got) != 2 {
		t.Errorf("complaints %q, want two", got)
	}
}
