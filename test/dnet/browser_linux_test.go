package dnet

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// browser is a Chromium without a window, with one page. It is steered by the Chrome DevTools Protocol, whose messages are
// JSON and end with a zero byte.
type browser struct {
	t       testing.TB
	log     fmt.Stringer
	to      io.Writer
	pipe    *os.File
	from    *bufio.Reader // reads the pipe
	session string
	number  int
	// problems are scripts that have failed, and what the page's policy has kept from loading or running.
	problems []string
}

// browse opens a page, and waits until its script runs.
func browse(t testing.TB, url string) *browser {
	t.Helper()
	folder, err := os.MkdirTemp("/run", "browser")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("chromium", "--headless", "--remote-debugging-pipe", "--user-data-dir="+folder, "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-sandbox") // root has none
	log := &kerneltest.Log{}
	cmd.Stderr = log.File(t)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	theirs, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	from, answers, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.ExtraFiles = []*os.File{theirs, answers} // descriptors 3 and 4, as the protocol has them
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = theirs.Close(), answers.Close()
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		_, _ = to.Close(), from.Close()
		_ = os.RemoveAll(folder) // which goes with this process, too
	})
	b := &browser{t: t, log: log, to: to, pipe: from, from: bufio.NewReader(from)}
	target := b.call("Target.createTarget", map[string]any{"url": "about:blank"})["targetId"]
	b.session = b.call("Target.attachToTarget", map[string]any{"targetId": target, "flatten": true})["sessionId"].(string)
	b.call("Runtime.enable", nil)
	b.call("Log.enable", nil)
	b.call("Page.navigate", map[string]any{"url": url})
	return b
}

// call sends a command, and returns its result.
func (b *browser) call(method string, parameters map[string]any) map[string]any {
	b.t.Helper()
	b.number++
	message := map[string]any{"id": b.number, "method": method, "params": parameters}
	if parameters == nil {
		delete(message, "params")
	}
	if b.session != "" {
		message["sessionId"] = b.session
	}
	text, err := json.Marshal(message)
	if err == nil {
		err = b.pipe.SetReadDeadline(time.Now().Add(kerneltest.Limit))
	}
	if err == nil {
		_, err = b.to.Write(append(text, 0))
	}
	for err == nil {
		if text, err = b.from.ReadBytes(0); err != nil {
			break
		}
		var answer struct {
			ID     int
			Method string
			Params json.RawMessage
			Result map[string]any
			Error  json.RawMessage
		}
		if err = json.Unmarshal(text[:len(text)-1], &answer); err != nil {
			break
		}
		if answer.Method == "Runtime.exceptionThrown" || (answer.Method == "Log.entryAdded" && strings.Contains(string(answer.Params), `"source":"security"`)) {
			b.problems = append(b.problems, string(answer.Params))
		}
		if answer.ID == b.number {
			if answer.Error != nil {
				err = errors.New(string(answer.Error))
				break
			}
			return answer.Result
		}
	}
	b.t.Fatalf("%s: %v; the browser says:\n%s", method, err, b.log)
	return nil
}

// value returns what an expression gives in the page, as text.
func (b *browser) value(expression string) string {
	b.t.Helper()
	result := b.call("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true})
	if problem := result["exceptionDetails"]; problem != nil {
		return fmt.Sprint("error: ", problem)
	}
	return fmt.Sprint(result["result"].(map[string]any)["value"])
}

// until waits for an expression to be true in the page.
func (b *browser) until(what, expression string) {
	b.t.Helper()
	for end := time.Now().Add(kerneltest.Limit); b.value(expression) != "true"; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			b.t.Fatalf("waited for %s: %s\nthe page: %s", what, b.value(expression), b.value("document.body.innerText"))
		}
	}
}

// press types keys, by the names that they have in a browser, such as Enter.
func (b *browser) press(keys ...string) {
	b.t.Helper()
	codes := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27, "End": 35, "Home": 36, "ArrowLeft": 37, "ArrowRight": 39}
	for _, key := range keys {
		text := ""
		switch {
		case key == "Enter":
			text = "\r"
		case len(key) == 1:
			text = key
		}
		parameters := map[string]any{"type": "keyDown", "key": key, "text": text, "windowsVirtualKeyCode": codes[key]}
		b.call("Input.dispatchKeyEvent", parameters)
		parameters["type"] = "keyUp"
		b.call("Input.dispatchKeyEvent", parameters)
	}
}

// spoken returns what a screen reader is told: a line with role and name for each thing.
func (b *browser) spoken() string {
	b.t.Helper()
	var out strings.Builder
	nodes, _ := b.call("Accessibility.getFullAXTree", nil)["nodes"].([]any)
	for _, node := range nodes {
		part := func(name string) any {
			value, _ := node.(map[string]any)[name].(map[string]any)
			return value["value"]
		}
		out.WriteString(fmt.Sprint(part("role"), " ", part("name")) + "\n")
	}
	return out.String()
}

// quoted returns a text as JavaScript has it.
func quoted(text string) string { return strconv.Quote(text) }
