// Package oldapi checks that programs which were written for the library of 2017 to 2021 find what they use: each
// exported identifier of then is here with its signature, or docs/library/legacy-api.md says why not. It has tests only.
//
// testdata/api.txt is the list. A line without a tab in front is a package, one with a tab an identifier of it, its
// signature, and the year if only one of both versions had it. @ stands for the module, _ for what programs cannot
// name.
package oldapi

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/docker/libnetwork"
	page   = "../../docs/library/legacy-api.md"
)

var update = flag.Bool("update", false, "delete from docs/library/legacy-api.md what is explained and as it was")

// identifier is one of the old library.
type identifier struct {
	pkg, name string
	// signature is that of 2021, or of 2017 if there was none any more.
	signature string
	// before is that of 2017 if it was another.
	before string
}

// whole is the name with the package's.
func (i identifier) whole() string {
	if i.pkg == "." {
		return "libnetwork." + i.name
	}
	return i.pkg + "." + i.name
}

// list reads the identifiers, and the packages.
func list(t *testing.T) (identifiers []identifier, packages []string) {
	t.Helper()
	content, err := os.ReadFile("testdata/api.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSuffix(line, "\n")
		fields := strings.Split(line, "\t")
		if len(fields) == 1 {
			packages = append(packages, line)
			continue
		}
		next := identifier{pkg: packages[len(packages)-1], name: fields[1], signature: fields[2]}
		if last := len(identifiers) - 1; last >= 0 && identifiers[last].whole() == next.whole() {
			identifiers[last].before, identifiers[last].signature = identifiers[last].signature, next.signature
			continue
		}
		identifiers = append(identifiers, next)
	}
	if len(identifiers) < 1000 {
		t.Fatalf("the list has only %d identifiers", len(identifiers))
	}
	return identifiers, packages
}

// instead has the types of other modules, and those of ours in their place.
var instead = strings.NewReplacer(
	"github.com/docker/docker/pkg/plugingetter.PluginGetter", "@/config.PluginGetter",
	"github.com/docker/docker/pkg/discovery.Watcher", "@/config.Watcher",
	"github.com/docker/docker/api/types/network.NetworkingConfig", "@/cluster.NetworkingConfig",
	"github.com/docker/libkv/store.Config", "@/datastore.StoreConfig",
)

// differences returns what a program of then would stumble over, by whole name: what it is today.
func differences(t *testing.T) map[string]string {
	t.Helper()
	identifiers, packages := list(t)
	here := load(t, packages)
	out := map[string]string{}
	for _, name := range packages {
		if here[name] == nil {
			out[name+"."] = "there is no such package"
		}
	}
	known := map[string]bool{}
	for _, i := range identifiers {
		known[i.whole()] = true
		if here[i.pkg] == nil {
			continue
		}
		if got := describe(here[i.pkg], i.name); got == "" {
			out[i.whole()] = "is missing: " + i.signature
		} else if got != instead.Replace(i.signature) {
			out[i.whole()] = "is " + got + ", was " + i.signature
		}
	}
	// Other implementations of an interface do not have the methods that came later.
	for _, i := range identifiers {
		if i.signature != "type interface" || here[i.pkg] == nil {
			continue
		}
		for _, method := range methods(here[i.pkg], i.name) {
			added := identifier{pkg: i.pkg, name: i.name + "." + method}
			if !known[added.whole()] && !inherited(method) {
				out[added.whole()] = "is a method more than there was"
			}
		}
	}
	return out
}

// inherited names the methods that interfaces have had from discoverapi.Discover all the time: the list has them
// there.
func inherited(method string) bool { return method == "DiscoverNew" || method == "DiscoverDelete" }

// pattern is what the page calls identifiers. A star stands for any text.
type pattern struct {
	text string
	line string // of the table that it stands in
}

func (p pattern) covers(identifier string) bool {
	expression := strings.ReplaceAll(regexp.QuoteMeta(p.text), `\*`, ".*")
	return regexp.MustCompile("^" + expression + "$").MatchString(identifier)
}

// without returns the page without the pattern, and without its line if it is the only one there.
func (p pattern) without(text string) string {
	quoted := "`" + p.text + "`"
	for _, part := range []string{quoted + ", ", ", " + quoted} {
		if strings.Contains(text, part) {
			return strings.Replace(text, part, "", 1)
		}
	}
	return strings.Replace(text, p.line, "", 1)
}

func readPage(t *testing.T) string {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// patterns reads the table below a heading of the page: its first column has them in back quotes.
func patterns(t *testing.T, heading string) (out []pattern) {
	t.Helper()
	_, rest, found := strings.Cut(readPage(t), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		first, _, _ := strings.Cut(line[1:], "|")
		for i, part := range strings.Split(first, "`") {
			if i%2 == 1 {
				out = append(out, pattern{part, line})
			}
		}
	}
	return out
}

func TestOldAPIIsHereOrExplained(t *testing.T) {
	table := patterns(t, "Missing or renamed")
	used := make([]bool, len(table))
	for identifier, difference := range differences(t) {
		i := slices.IndexFunc(table, func(p pattern) bool { return p.covers(identifier) })
		if i < 0 {
			t.Errorf("%s %s; mend it, or say why in %s", identifier, difference, page)
			continue
		}
		used[i] = true
	}
	text := readPage(t)
	for i, p := range table {
		if used[i] {
			continue
		}
		text = p.without(text)
		if !*update {
			t.Errorf("%s explains %s, which is as it was; delete that, or run this test with -update", page, p.text)
		}
	}
	if *update {
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestChangesUntil2021AreListed(t *testing.T) {
	identifiers, _ := list(t)
	table := patterns(t, "Changes from 2017 to 2021")
	changed := 0
	for _, i := range identifiers {
		if i.before == "" {
			continue
		}
		changed++
		if !slices.ContainsFunc(table, func(p pattern) bool { return p.covers(i.whole()) }) {
			t.Errorf("%s does not list %s, which was %s and became %s", page, i.whole(), i.before, i.signature)
		}
	}
	if len(table) != changed {
		t.Errorf("%s lists %d changes, there are %d", page, len(table), changed)
	}
}
