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

// rendered loads a page in Chromium, and returns its HTML after its scripts have run. It fails the test if a script throws.
func rendered(t *testing.T, url string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "chromium", "--headless", "--user-data-dir="+t.TempDir(), "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", // the site must need no other server
		"--enable-logging=stderr", "--virtual-time-budget=20000", "--dump-dom", url)
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox") // Chromium refuses to run as root otherwise
	}
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v:\n%s", url, err, &log)
	}
	if thrown := regexp.MustCompile(`Uncaught .*`).FindString(log.String()); thrown != "" {
		t.Errorf("%s: %s", url, thrown)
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

	t.Run("search", func(t *testing.T) { checkSearch(t, base) })
	t.Run("copy", func(t *testing.T) { checkCopy(t, site) })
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

func checkSearch(t *testing.T, base string) {
	t.Helper()
	link := regexp.MustCompile(`href="([^"?#]*)`)
	for query, want := range map[string]string{
		"rollback": "docs/reference/compose-data.html", "upgrade+rollback": "docs/operations/upgrade.html",
		"ipv6": "docs/runtimes/docker.html", "static+ip": "docs/runtimes/docker.html", "ubuntu": "docs/install.html",
	} {
		_, results, _ := strings.Cut(rendered(t, base+"?search="+query), `id="mdbook-searchresults"`)
		results, _, _ = strings.Cut(results, "</ul>")
		if first := link.FindStringSubmatch(results); first == nil || first[1] != want {
			t.Errorf("%s: the first result is %q, want %s", query, first, want)
		}
		if found := regexp.MustCompile(`href="docs/(internals/|reference/rest-(routes|schemas))[^"]*`).FindString(results); found != "" {
			t.Errorf("%s: the search should leave out %s", query, found)
		}
	}
}

// checkCopy adds two code blocks to the home page, and checks what their copy buttons copy. A button works by selecting its
// text in a textarea, and calling execCommand.
func checkCopy(t *testing.T, site fs.FS) {
	t.Helper()
	const blocks = `<pre><code class="language-console">$ one \
  two
output
host2$ three
</code></pre><pre><code class="language-sh"># host1
echo $HOME</code></pre>
<script>addEventListener("load", () => {
	const copied = [];
	document.execCommand = () => copied.push([...document.querySelectorAll("textarea")].at(-1).value);
	for (const button of [...document.querySelectorAll(".clip-button")].slice(0, 2)) button.click();
	document.body.dataset.copied = copied.join("|");
})</script>`
	home, err := fs.ReadFile(site, "index.html")
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServerFS(site))
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(strings.Replace(string(home), "<main>", "<main>"+blocks, 1))) // the comparison below fails then
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	_, got, _ := strings.Cut(rendered(t, server.URL), `data-copied="`)
	got, _, _ = strings.Cut(got, `"`)
	if want := "one \\\n  two\nthree|# host1\necho $HOME"; got != want {
		t.Errorf("the buttons copy %q, want %q", got, want)
	}
}
