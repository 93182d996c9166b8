package manual

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	fenced = regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```$")
	span   = regexp.MustCompile("`([^`]+)`")
)

// repository returns the root of the source tree.
func repository() fs.FS { return os.DirFS("../../..") }

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(repository(), name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readPages returns the manual's pages by path. The changelog and the pages for contributors are
// left out, because they name earlier releases and test tools.
func readPages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{"README.md": readFile(t, "README.md"), ".github/SECURITY.md": readFile(t, ".github/SECURITY.md")}
	err := fs.WalkDir(repository(), "docs", func(name string, _ fs.DirEntry, err error) error {
		if name == "docs/internals" {
			return fs.SkipDir
		}
		if path.Ext(name) == ".md" {
			pages[name] = readFile(t, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// spans returns the inline code of a page.
func spans(page string) []string {
	var out []string
	for _, match := range span.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		out = append(out, strings.Join(strings.Fields(match[1]), " "))
	}
	return out
}

// blocks returns the code blocks of a page, without diagrams.
func blocks(page string) []string {
	var out []string
	for _, match := range fenced.FindAllStringSubmatch(page, -1) {
		if match[1] != "mermaid" && match[1] != "text" {
			out = append(out, match[2])
		}
	}
	return out
}
