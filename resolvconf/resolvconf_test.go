package resolvconf

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/types"
)

// odd has texts of all sorts and what they say, words with blanks between.
var odd = []struct{ content, servers, search, options string }{
	{"", "", "", ""},
	{"\n", "", "", ""},
	{"\n\n\n", "", "", ""},
	{" ", "", "", ""},
	{"\x00", "", "", ""},
	{"#", "", "", ""},
	{";", "", "", ""},
	{"nameserver", "", "", ""},
	{"nameserver ", "", "", ""},
	{"nameserver\n10.0.0.1", "", "", ""},
	{"nameserver 10.0.0.1", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\n", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\r\n", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\r\nnameserver 10.0.0.2\r\n", "10.0.0.1 10.0.0.2", "", ""},
	{"nameserver\t10.0.0.1", "10.0.0.1", "", ""},
	{"nameserver \t  10.0.0.1 \t ", "10.0.0.1", "", ""},
	{"  nameserver 10.0.0.1", "10.0.0.1", "", ""},
	{"\tnameserver 10.0.0.1", "10.0.0.1", "", ""},
	{"nameserver\v10.0.0.1", "10.0.0.1", "", ""},
	{"nameserver\u00a010.0.0.1", "", "", ""},
	{"\ufeffnameserver 10.0.0.1", "", "", ""},
	{"nameserver10.0.0.1", "", "", ""},
	{"nameservers 10.0.0.1", "", "", ""},
	{"Nameserver 10.0.0.1", "", "", ""},
	{"NAMESERVER 10.0.0.1", "", "", ""},
	{"#nameserver 10.0.0.1", "", "", ""},
	{"# nameserver 10.0.0.1", "", "", ""},
	{";nameserver 10.0.0.1", "", "", ""},
	{"  # nameserver 10.0.0.1", "", "", ""},
	{"nameserver # 10.0.0.1", "", "", ""},
	{"nameserver 10.0.0.1 # not 10.0.0.2", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1# not 10.0.0.2", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1 ; old", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1 10.0.0.2", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\nnameserver 10.0.0.1", "10.0.0.1 10.0.0.1", "", ""},
	{"nameserver 10.0.0.3\nnameserver 10.0.0.1\nnameserver 10.0.0.2\nnameserver 10.0.0.4", "10.0.0.3 10.0.0.1 10.0.0.2 10.0.0.4", "", ""},
	{"nameserver 10.0.0", "", "", ""},
	{"nameserver 10.0.0.256", "", "", ""},
	{"nameserver 10.0.0.1.2", "", "", ""},
	{"nameserver 010.0.0.1", "", "", ""},
	{"nameserver 0x0a000001", "", "", ""},
	{"nameserver -10.0.0.1", "", "", ""},
	{"nameserver 10.0.0.1:53", "", "", ""},
	{"nameserver 10.0.0.1/32", "", "", ""},
	{"nameserver 10.0.0.1,10.0.0.2", "", "", ""},
	{"nameserver dns.example", "", "", ""},
	{"nameserver localhost", "", "", ""},
	{"nameserver \"10.0.0.1\"", "", "", ""},
	{"nameserver=10.0.0.1", "", "", ""},
	{"nameserver: 10.0.0.1", "", "", ""},
	{"nameserver 0.0.0.0", "0.0.0.0", "", ""},
	{"nameserver 255.255.255.255", "255.255.255.255", "", ""},
	{"nameserver 127.0.0.1", "127.0.0.1", "", ""},
	{"nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch lan", "127.0.0.53", "lan", "edns0 trust-ad"},
	{"nameserver ::1", "::1", "", ""},
	{"nameserver ::", "::", "", ""},
	{"nameserver 2001:db8::1", "2001:db8::1", "", ""},
	{"nameserver 2001:DB8::1", "2001:DB8::1", "", ""},
	{"nameserver 2001:db8:0:0:0:0:0:1", "2001:db8:0:0:0:0:0:1", "", ""},
	{"nameserver 2001:db8::1::2", "", "", ""},
	{"nameserver 2001:db8", "", "", ""},
	{"nameserver 2001:db8::12345", "", "", ""},
	{"nameserver [2001:db8::1]", "", "", ""},
	{"nameserver [2001:db8::1]:53", "", "", ""},
	{"nameserver fe80::1%eth0", "fe80::1%eth0", "", ""},
	{"nameserver fe80::1%eth0.10", "fe80::1%eth0.10", "", ""},
	{"nameserver fe80::1%2", "fe80::1%2", "", ""},
	{"nameserver fe80::1%", "", "", ""},
	{"nameserver 10.0.0.1%eth0", "", "", ""},
	{"nameserver ::ffff:10.0.0.1", "::ffff:10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\nnameserver 2001:db8::1\nnameserver 10.0.0.2", "10.0.0.1 2001:db8::1 10.0.0.2", "", ""},
	{"nameserver 10.0.0.1\rnameserver 10.0.0.2", "10.0.0.1", "", ""},
	{"nameserver 10.0.0.1\x00", "", "", ""},
	{"search", "", "", ""},
	{"search ", "", "", ""},
	{"search a", "", "a", ""},
	{"search a.example b.example", "", "a.example b.example", ""},
	{"search\ta.example\t\tb.example\t", "", "a.example b.example", ""},
	{"  search a", "", "a", ""},
	{"search a\r\n", "", "a", ""},
	{"search a # b", "", "a", ""},
	{"search # b", "", "", ""},
	{"#search a", "", "", ""},
	{"search a\nsearch b c", "", "b c", ""},
	{"search a\nsearch", "", "a", ""},
	{"search a\nsearch #", "", "a", ""},
	{"search a a", "", "a a", ""},
	{"search .", "", ".", ""},
	{"search a.", "", "a.", ""},
	{"search münchen.example", "", "münchen.example", ""},
	{"searching a", "", "", ""},
	{"domain a", "", "", ""},
	{"domain a\nsearch b", "", "b", ""},
	{"search a\ndomain b", "", "a", ""},
	{"options", "", "", ""},
	{"options ndots:1", "", "", "ndots:1"},
	{"options ndots:1 timeout:2\tattempts:3", "", "", "ndots:1 timeout:2 attempts:3"},
	{"options ndots:1\noptions rotate", "", "", "rotate"},
	{"options ndots:1\noptions", "", "", "ndots:1"},
	{"options ndots:1 # rotate", "", "", "ndots:1"},
	{"option ndots:1", "", "", ""},
	{"#options ndots:1", "", "", ""},
	{"options ndots:", "", "", "ndots:"},
	{"sortlist 130.155.160.0/255.255.240.0\nlookup file bind\nfamily inet4\noptions x", "", "", "x"},
	{"# made by NetworkManager\nsearch lan\nnameserver 192.168.1.1\n\n\n# NOTE\noptions edns0", "192.168.1.1", "lan", "edns0"},
	{"options " + strings.Repeat("a ", 100_000) + "\nnameserver 10.0.0.1", "10.0.0.1", "", strings.TrimSuffix(strings.Repeat("a ", 100_000), " ")},
	{strings.Repeat("#", 1<<20) + "\nnameserver 10.0.0.1", "10.0.0.1", "", ""},
	{strings.Repeat("\n", 1<<16) + "nameserver 10.0.0.1", "10.0.0.1", "", ""},
}

func TestOddContents(t *testing.T) {
	for _, test := range odd {
		content := []byte(test.content)
		for what, pair := range map[string][2]string{
			"name servers": {strings.Join(GetNameservers(content, types.IP), " "), test.servers},
			"search":       {strings.Join(GetSearchDomains(content), " "), test.search},
			"options":      {strings.Join(GetOptions(content), " "), test.options},
		} {
			if pair[0] != pair[1] {
				t.Errorf("%.80q: %s: got %.80q, want %.80q", test.content, what, pair[0], pair[1])
			}
		}
		checkFilter(t, content)
	}
}

func FuzzContents(f *testing.F) {
	for _, test := range odd {
		if len(test.content) < 1000 {
			f.Add([]byte(test.content))
		}
	}
	f.Fuzz(func(t *testing.T, content []byte) { checkFilter(t, content) })
}

// checkFilter checks what holds for all texts: containers reach each name server that is left, there is one, and all
// else is as it was. Both versions of IP together are all name servers.
func checkFilter(t *testing.T, content []byte) {
	t.Helper()
	all, v4, v6 := GetNameservers(content, types.IP), GetNameservers(content, types.IPv4), GetNameservers(content, types.IPv6)
	if len(all) != len(v4)+len(v6) || len(all) != len(GetNameserversAsCIDR(content)) {
		t.Errorf("%.80q: %v are not %v and %v", content, all, v4, v6)
	}
	for _, ipv6 := range []bool{true, false} {
		file, err := FilterResolvDNS(content, ipv6)
		if err != nil {
			t.Fatal(err)
		}
		servers := GetNameservers(file.Content, types.IP)
		for _, server := range servers {
			if server == "::1" || strings.HasPrefix(server, "127.") || (!ipv6 && strings.Contains(server, ":")) {
				t.Errorf("%.80q: name server %s is left", content, server)
			}
		}
		again, err := FilterResolvDNS(file.Content, ipv6)
		if err != nil || len(servers) == 0 || again.Hash != file.Hash || string(again.Content) != string(file.Content) {
			t.Errorf("%.80q gives %.80q, and that gives %.80q", content, file.Content, again.Content)
		}
		if !strings.HasPrefix(string(file.Content), without(content, ipv6)) {
			t.Errorf("%.80q gives %.80q, which lacks some of it", content, file.Content)
		}
	}
}

// without returns the text without the lines that are to be left out.
func without(content []byte, ipv6 bool) string {
	var out strings.Builder
	for line := range strings.Lines(string(content)) {
		server, ok := nameserver(line)
		if !ok || (!server.Unmap().IsLoopback() && (ipv6 || server.Is4())) {
			out.WriteString(line)
		}
	}
	return out.String()
}

func TestFilter(t *testing.T) {
	for _, test := range []struct {
		content string
		ipv6    bool
		want    string
	}{
		{"nameserver 10.0.0.1\nnameserver 127.0.0.1\nsearch a\n", true, "nameserver 10.0.0.1\nsearch a\n"},
		{"nameserver 10.0.0.1\nnameserver 2001:db8::1\nnameserver ::1", false, "nameserver 10.0.0.1\n"},
		{"nameserver 10.0.0.1\nnameserver 2001:db8::1", true, "nameserver 10.0.0.1\nnameserver 2001:db8::1"},
		{"search a\nnameserver 127.0.0.53", false, "search a\n\nnameserver 8.8.8.8\nnameserver 8.8.4.4"},
		{"", true, "\nnameserver 8.8.8.8\nnameserver 8.8.4.4\nnameserver 2001:4860:4860::8888\nnameserver 2001:4860:4860::8844"},
	} {
		file, err := FilterResolvDNS([]byte(test.content), test.ipv6)
		if err != nil || string(file.Content) != test.want {
			t.Errorf("%q: got %q, %v, want %q", test.content, file.Content, err, test.want)
		}
	}
	got := GetNameserversAsCIDR([]byte("nameserver 10.0.0.1\nnameserver fe80::1%eth0"))
	if strings.Join(got, " ") != "10.0.0.1/32 fe80::1/128" {
		t.Errorf("got %v", got)
	}
}

func TestBuild(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	var first os.FileInfo
	for _, test := range []struct {
		dns, search, options []string
		want                 string // "!" for an error, which changes nothing
	}{
		{nil, nil, nil, ""},
		{[]string{"10.0.0.1", "2001:db8::1"}, []string{"a.example", "b.example"}, []string{"ndots:1", "rotate"}, "search a.example b.example\nnameserver 10.0.0.1\nnameserver 2001:db8::1\noptions ndots:1 rotate\n"},
		{[]string{"10.0.0.1"}, []string{"."}, nil, "nameserver 10.0.0.1\n"},
		{[]string{"10.0.0.1"}, []string{".", "a"}, []string{""}, "search . a\nnameserver 10.0.0.1\n"},
		{[]string{"10.0.0.1\nnameserver 10.6.6.6"}, nil, nil, "!"},
		{nil, []string{"a\r"}, nil, "!"},
		{nil, nil, []string{"a\x00"}, "!"},
		{nil, []string{"a"}, nil, "search a\n"},
	} {
		before, _ := os.ReadFile(path)
		file, err := Build(path, test.dns, test.search, test.options)
		got, readErr := os.ReadFile(path)
		if test.want == "!" {
			if !errors.As(err, new(types.BadRequestError)) || string(got) != string(before) {
				t.Errorf("%+v: error %v, the file holds %q", test, err, got)
			}
			continue
		}
		if err := errors.Join(err, readErr); err != nil || string(got) != test.want || string(file.Content) != test.want || file.Hash != newFile(got).Hash {
			t.Errorf("got %q, %v, want %q", got, err, test.want)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = info
		}
		if !os.SameFile(first, info) {
			t.Error("the file has another inode: a container would not see it")
		}
	}
}

func TestPathAndChanges(t *testing.T) {
	folder := t.TempDir()
	usual, alternate := filepath.Join(folder, "usual"), filepath.Join(folder, "alternate")
	write := func(path, content string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := GetSpecific(usual); !os.IsNotExist(err) {
		t.Errorf("a missing file: %v", err)
	}
	if got := path(usual, alternate); got != usual {
		t.Errorf("without files: %s", got)
	}
	write(usual, "# stub\nnameserver 127.0.0.53\noptions edns0\n")
	if got := path(usual, alternate); got != usual {
		t.Errorf("without the other file: %s", got)
	}
	write(alternate, "nameserver 10.0.0.1\n")
	if got := path(usual, alternate); got != alternate {
		t.Errorf("with systemd-resolved: %s", got)
	}
	write(usual, "nameserver 127.0.0.53\nnameserver 10.0.0.2\n")
	if got := path(usual, alternate); got != usual {
		t.Errorf("with another name server: %s", got)
	}

	for _, want := range []bool{true, false} {
		file, err := ifChanged(usual)
		if err != nil || (file != nil) != want || GetLastModified().Hash != newFile([]byte("nameserver 127.0.0.53\nnameserver 10.0.0.2\n")).Hash {
			t.Errorf("changed %v, %v, want %t", file, err, want)
		}
	}
	write(usual, "")
	if file, err := ifChanged(usual); err != nil || file == nil || len(file.Content) > 0 {
		t.Errorf("changed: %v, %v", file, err)
	}
	if !strings.HasPrefix(newFile(nil).Hash, "sha256:e3b0c44298fc1c14") {
		t.Error(newFile(nil).Hash)
	}
}

func TestGetIfChangedReadsTheHostsFile(t *testing.T) {
	other := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(other, []byte("# not the host's\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ifChanged(other); err != nil {
		t.Fatal(err)
	}
	want, readErr := os.ReadFile(Path())
	got, err := GetIfChanged()
	if readErr != nil { // the machine has no such file
		if err == nil {
			t.Errorf("got %v, want the error %v", got, readErr)
		}
		return
	}
	if err != nil || got == nil || string(got.Content) != string(want) {
		t.Errorf("first call: %v, %v; want %q", got, err, want)
	}
	if got, err := GetIfChanged(); got != nil || err != nil {
		t.Errorf("second call: %v, %v; want nil", got, err)
	}
}
