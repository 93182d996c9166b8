package manual

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// ownName matches inline code that looks like a setting or an environment variable. It covers the settings that link to no page.
	ownName    = regexp.MustCompile(`^([a-z][a-z0-9]{8,}|DNET_[A-Z_]+)(?:$|=| = )`)
	metricName = regexp.MustCompile(`^libnetwork_[a-z_]+$`)
	makeTarget = regexp.MustCompile(`(?m)^(?:sudo )?make (?:-C \S+ )?([a-z-]+)`)
)

// productText returns the source of the programs and their packaging, in lower case and without comment lines.
func productText(t *testing.T) string {
	t.Helper()
	var text strings.Builder
	err := fs.WalkDir(repository(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "test" || name == "bin" || (name == ".git" && entry.IsDir()):
			return fs.SkipDir
		case !entry.Type().IsRegular() || strings.HasSuffix(name, "_test.go") || (path.Ext(name) != ".go" && path.Dir(name) != "packaging"):
			return nil
		}
		for line := range strings.Lines(readFile(t, name)) {
			if line = strings.TrimSpace(line); !strings.HasPrefix(line, "//") && !strings.HasPrefix(line, "#") {
				text.WriteString(strings.ToLower(line) + "\n")
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// names holds the texts in which the manual's names must occur.
type names struct{ product, metrics, makefile string }

func loadNames(t *testing.T) names {
	t.Helper()
	_, metrics, _ := strings.Cut(readFile(t, "docs/operations/monitoring.md"), "<!--") // generated from the collector
	return names{productText(t), metrics, readFile(t, "Makefile")}
}

// unknown returns the page's settings, variables, metrics and make targets that do not exist.
func (n names) unknown(page string) []string {
	var found []string
	for _, code := range spans(page) {
		if match := ownName.FindStringSubmatch(code); match != nil && !strings.Contains(n.product, strings.ToLower(match[1])) {
			found = append(found, match[1])
		}
		if metricName.MatchString(code) && !strings.Contains(n.metrics, "`"+code+"`") {
			found = append(found, code)
		}
	}
	for _, code := range slices.Concat(spans(page), blocks(page)) {
		for _, match := range makeTarget.FindAllStringSubmatch(code, -1) {
			if !strings.Contains(n.makefile, "\n"+match[1]+":") {
				found = append(found, match[0])
			}
		}
	}
	return found
}

func TestNamesExist(t *testing.T) {
	n := loadNames(t)
	for name, page := range readPages(t) {
		for _, word := range n.unknown(page) {
			t.Errorf("%s: the programs have no %s", name, word)
		}
	}
	page := "`shutdownclean`, `shutdowndirty`, `DNET_HOST`, `DNET_GUEST=1`, " +
		"`libnetwork_networks`, `libnetwork_nets`, `make deb`, `make -C .. deb`, `sudo make debs`"
	want := []string{"shutdowndirty", "DNET_GUEST", "libnetwork_nets", "sudo make debs"}
	if got := n.unknown(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
