package dnet

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

const dockerAPISetting = "[dnet]\ndockerapi = true\n"

func (m *machine) dockerAPI() string { return filepath.Join(m.folder, "run", cnm.DockerAPISocket) }

// onDockerAPI returns a request to the read-only Docker API. That socket ignores cluster credentials, and is protected only
// by file permissions, so only the operator, who is root, can use it.
func onDockerAPI(method, path string) func(*caller) error {
	return func(c *caller) error {
		curl := exec.CommandContext(c.ctx, "curl", "-fs", "-X", method, "--unix-socket", c.address, "http://docker"+path)
		if c.role != ofOperator {
			curl.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		}
		c.connected.Store(dial("unix", c.address) == nil)
		return curl.Run()
	}
}

func TestDockerAPISocket(t *testing.T) {
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.arguments, m.descriptors = []string{"--no-default-network"}, 512
	m.start()
	if _, err := os.Lstat(m.dockerAPI()); err == nil {
		t.Error("the socket exists without its setting")
	}
	m.stop(syscall.SIGTERM)

	fixture.OK(t, os.MkdirAll(m.dockerAPI(), 0o755)) // as Docker does for a container that mounts it too early
	m.settings = dockerAPISetting
	m.start()
	for range 600 {
		conn, err := net.Dial("unix", m.dockerAPI())
		fixture.OK(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, _ = conn.Write([]byte("GET /events HTTP/1.1\r\nHost: docker\r\n\r\n")) // most are refused
	}
	out, err := exec.Command("unshare", "--mount", "curl", "-sS", "--unix-socket", m.dockerAPI(), "http://docker/_ping").CombinedOutput()
	if string(out) != "OK" {
		t.Errorf("beside a container that holds all connections, another gets %q: %v", out, err)
	}
	if info := m.dnet("info"); !strings.Contains(info, m.dockerAPI()) {
		t.Errorf("dnet info lacks the socket:\n%s", info)
	}
}
