package dnet

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// web serves the picture of a machine, and returns the page's address.
func (m *machine) web() string {
	m.t.Helper()
	cmd := exec.Command(program(m.t), "-H", "unix://"+m.socket, "web", "--listen", "127.0.0.1:0")
	out, err := cmd.StdoutPipe()
	if err != nil {
		m.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			m.t.Errorf("dnet web ended with %v", err)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		m.t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// TestWeb looks at a network in a browser, as people do: by keys, with a screen reader, while things change, and with a
// container whose name would be a script if it were taken for HTML.
func TestWeb(t *testing.T) {
	beside(t, 1)
	const hostile = "<img/src=x/onerror=document.title='script'>"
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "shop")
	for _, name := range []string{"db", "www", hostile} {
		m.dnet("container", "create", name)
		m.dnet("network", "connect", "--expose", "5432", "shop", name)
	}
	b := browse(t, m.web())
	b.until("the containers", `document.querySelectorAll(".tile.container").length == 3`)
	b.until("the hostile name", `document.querySelector("[data-network=shop]").innerText.includes(`+quoted(hostile)+`)`)

	// From the second container to the last one.
	b.value(`document.querySelector("[data-id=host]").focus()`)
	b.press("Tab", "End", "Enter", "ArrowLeft", "Enter")
	b.until("the answer", `document.getElementById("outcome").innerText == "www to db (172.17.0.2) port 5432/tcp: arrives, but nothing listens"`)
	spoken := b.spoken()
	for _, want := range []string{"button from www 172.17.0.3", "button to db 172.17.0.2", "region network shop", "searchbox Find"} {
		if !strings.Contains(spoken, want+"\n") && !strings.Contains(spoken, want+" ") {
			t.Errorf("a screen reader is not told %q:\n%s", want, spoken)
		}
	}
	b.press("Escape", "/", "w", "w")
	b.until("what was looked for", `document.querySelectorAll(".tile.container").length == 1`)
	b.value(`document.getElementById("search").value = ""`)

	m.dnet("container", "create", "late")
	m.dnet("network", "connect", "shop", "late")
	b.until("a new container", `document.querySelectorAll(".tile.container").length == 4 && document.getElementById("log").innerText.includes("late joined shop")`)
	sending := exec.Command(program(t), "-H", "unix://"+m.socket, "exec", "late", "--", "python3", "-c",
		"import socket, time\ns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)\nto = socket.gethostbyname('www')\nwhile True: s.sendto(bytes(1000), (to, 9)); time.sleep(0.01)")
	if err := sending.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sending.Process.Kill() })
	b.until("traffic", `/↑\d.*\/s/.test(document.querySelector("[data-id=late]").innerText)`)
	_ = sending.Process.Kill()
	_ = sending.Wait()

	m.dnet("service", "create", "--publish", "8080:80", "--publish", "[::]:8080:80", "front.shop")
	b.until("a dual-stack port, once", `document.querySelectorAll(".tile.service .port").length == 1`)

	m.stop(syscall.SIGTERM)
	b.until("the notice that the daemon is down", `document.getElementById("state").innerText.startsWith("No response from the daemon")`)
	m.start()
	b.until("the daemon", `document.getElementById("state").innerText == "Live"`)
	if title := b.value("document.title"); title != "dnet" || len(b.problems) > 0 {
		t.Errorf("the title is %q; problems: %q", title, b.problems)
	}
}

// BenchmarkWeb loads the page of 1,000 containers in 10 networks, and reports when the frame after the first one with networks
// begins. SCREENSHOT names a file for a picture of it.
func BenchmarkWeb(b *testing.B) {
	m := newMachine(b, kerneltest.NewNamespace(b))
	m.start()
	for i := range 1000 {
		network := fmt.Sprint("net", i/100)
		if i%100 == 0 {
			m.dnet("network", "create", network)
		}
		m.connect(network, fmt.Sprint("c", i))
	}
	page := browse(b, m.web())
	page.call("Page.enable", nil)
	page.call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `(function look() {
		requestAnimationFrame(document.querySelector("[data-network]") ? () => requestAnimationFrame(() => { window.painted = performance.now() }) : look)
	})()`})
	var took []int
	for b.Loop() {
		page.value(`window.painted = 0`)
		page.call("Page.reload", map[string]any{"ignoreCache": true})
		page.until("the picture", `window.painted > 0`)
		ms, err := strconv.Atoi(page.value(`String(Math.round(window.painted))`))
		if err != nil {
			b.Fatal(err)
		}
		took = append(took, ms)
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2]), "paint-median-ms")
	b.ReportMetric(float64(took[len(took)-1]), "paint-max-ms")
	page.screenshot()
}

// screenshot writes the page to the file that SCREENSHOT names, if it does.
func (b *browser) screenshot() {
	if path := os.Getenv("SCREENSHOT"); path != "" {
		picture, err := base64.StdEncoding.DecodeString(fmt.Sprint(b.call("Page.captureScreenshot", nil)["data"]))
		if err = errors.Join(err, os.WriteFile(path, picture, 0o600)); err != nil {
			b.t.Fatal(err)
		}
	}
}
