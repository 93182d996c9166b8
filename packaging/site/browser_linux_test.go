package main

import (
	"context"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"
)

// rendered returns a page as it is in Chromium once its scripts have run.
func rendered(t *testing.T, url string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "chromium", "--headless", "--user-data-dir="+t.TempDir(), "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", // the site must need no other server
		"--virtual-time-budget=20000", "--dump-dom", url)
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox") // Chromium refuses to run as root otherwise
	}
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v:\n%s", url, err, &log)
	}
	return string(out)
}

func TestSiteInBrowser(t *testing.T) {
	dir := os.Getenv("LIBNETWORK_SITE")
	if dir == "" {
		t.Skip("needs LIBNETWORK_SITE=DIRECTORY, which make long ONLY=site sets")
	}
	site := os.DirFS(dir)
	server := httptest.NewServer(http.StripPrefix("/below", http.FileServerFS(site)))
	defer server.Close()
	base := server.URL + "/below/"

	t.Run("search", func(t *testing.T) {
		// Only the generated REST reference has this word.
		_, results, _ := strings.Cut(rendered(t, base+"?search=microseconds"), `id="mdbook-searchresults"`)
		if results, _, _ = strings.Cut(results, "</ul>"); !regexp.MustCompile(`rest-schemas\.html[^"]*#reachpair"`).MatchString(results) {
			t.Errorf("the search does not find ReachPair:\n%s", results)
		}
	})
	t.Run("diagrams", func(t *testing.T) {
		total := 0
		err := fs.WalkDir(site, ".", func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".html" {
				return err
			}
			source, err := fs.ReadFile(site, name)
			want := strings.Count(string(source), `<pre class="mermaid">`)
			total += want
			if want > 0 {
				page := rendered(t, base+name)
				if drawn := strings.Count(page, `data-processed="true"><svg `); drawn != want || strings.Contains(page, `aria-roledescription="error"`) {
					t.Errorf("%s: %d of %d diagrams are drawn, or one has a syntax error", name, drawn, want)
				}
			}
			return err
		})
		if err != nil || total == 0 {
			t.Errorf("the site has %d diagrams: %v", total, err)
		}
	})
}
