package systemd

import (
	"os"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
)

// TestAptRepository installs a release as the installation page says, on a host that has only Docker, and types Getting started.
func TestAptRepository(t *testing.T) {
	release := os.Getenv("LIBNETWORK_RELEASE")
	if release == "" {
		t.Skip("needs LIBNETWORK_RELEASE=DIRECTORY, which make long ONLY=packages/release sets")
	}
	c := newCluster(t, "LIBNETWORK_DEB", "docker")
	h := c.hosts[0]
	h.Run(t, "dpkg --remove git") // the image has it for the example application
	h.Run(t, `rm libnetwork-dnet_test.deb; cp -a /images/nginx /images/busybox; [ -z "$(command -v go make git dnet)" ]`)
	h.pull(t, "busybox", `CMD ["sh"]`, "SIGTERM")

	copyFiles(t, release+"/apt", h.file("/srv"))
	h.Run(t, "systemd-run busybox httpd -f -p 127.0.0.1:8000 -h /srv/apt")
	h.Await(t, "curl -fsS -o /dev/null http://127.0.0.1:8000/dists/stable/InRelease")

	c.typist.Follow(t, pages.Read(t, "../../docs/install.md", "With apt"))
	c.typist.Follow(t, section(t, "One host"))
}
