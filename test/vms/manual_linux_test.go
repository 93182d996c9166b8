package vms

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

const page = "../../docs/library/vms.md"

// TestProgramOfTheManual boots a guest with the page's program, unchanged, and compares the output with the page's.
func TestProgramOfTheManual(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	hideKVM(t)

	source := filepath.Join(t.TempDir(), "main.go")
	fixture.OK(t, os.WriteFile(source, []byte(fixture.Snippets(t, page, "go")[0]), 0o600))
	program := fixture.Must[string](t)(build(source))

	kernel, initrd := image(t)
	lan, state := kerneltest.NewLan(t), t.TempDir()
	var output kerneltest.Log
	vmrun := exec.CommandContext(t.Context(), program, "-state", state, "-kernel", kernel, "-initrd", initrd, "-allow", "example.org:443")
	vmrun.Stdout, vmrun.Stderr = &output, &output
	fixture.OK(t, kerneltest.Do(lan.Host, vmrun.Start))

	var body []byte
	for range kerneltest.Poll(bootLimit) {
		if body = fetch(lan.Neighbor, kerneltest.HostIPv4+":8080"); len(body) > 0 {
			break
		}
	}

	fixture.OK(t, vmrun.Process.Signal(syscall.SIGTERM))
	if err := vmrun.Wait(); err != nil {
		t.Errorf("the program ends with %v", err)
	}
	for line := range strings.Lines(fixture.Snippets(t, page, "console")[0]) {
		if !strings.HasPrefix(line, "$") && !strings.Contains(output.String()+string(body), line) {
			t.Errorf("the page shows %q, but the answer is %q, and the program prints:\n%s", line, body, output.String())
		}
	}

	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{DataDir: state, ExecRoot: "/run/vmrun", HostNamespace: lan.Host}))
	defer e.Close()
	if left := e.Containers(); len(left) > 0 {
		t.Errorf("the program leaves %d containers", len(left))
	}
}

// hideKVM covers /dev/kvm in the test's own mount namespace, so that QEMU emulates the CPU on every machine. Some virtual
// machines offer a KVM under which a stock kernel does not boot.
func hideKVM(t *testing.T) {
	const device = "/dev/kvm"

	err := syscall.Mount(os.DevNull, device, "", syscall.MS_BIND, "")
	if errors.Is(err, syscall.ENOENT) {
		return
	}

	fixture.OK(t, err)
	t.Cleanup(func() { fixture.OK(t, syscall.Unmount(device, syscall.MNT_DETACH)) })
}

// fetch requests a page from a namespace, and returns nil if that fails.
func fetch(namespace, address string) []byte {
	dial := func(_ context.Context, network, address string) (conn net.Conn, _ error) {
		err := kerneltest.Do(namespace, func() (err error) { conn, err = net.DialTimeout(network, address, time.Second); return err })
		return conn, err
	}

	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: kerneltest.Limit}
	response, err := client.Get("http://" + address)
	if err != nil {
		return nil
	}
	defer response.Body.Close() //nolint:errcheck // only read

	body, _ := io.ReadAll(response.Body)
	return body
}
