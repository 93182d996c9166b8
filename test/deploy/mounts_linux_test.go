package deploy

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestChangedMounts changes the mounts of a service whose network namespace another service shares.
func TestChangedMounts(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 2), t, "mounts"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1 tunnel client", "host2 tunnel client")
	p.run("echo good >tunnel.conf; mkdir one two; echo one >one/page; echo two >two/page; cp -r one pages; dnet compose up")
	p.each("docker exec mounts-tunnel-1 sh -c 'echo kept >/scratch/file'", "|")

	// A fresh copy of a file is no change, also inside a directory.
	p.run("cp tunnel.conf new; mv new tunnel.conf; cp one/page pages/page; dnet compose up --dry-run",
		"host1: would keep tunnel", "host1: would keep client", "host2: would keep tunnel", "host2: would keep client")

	p.fails("echo typo >new; mv new tunnel.conf; dnet compose up", "mounts-tunnel-1 is unhealthy", "output of container", "tunnel is rolled back")
	p.run("echo good2 >new; mv new tunnel.conf; dnet compose up --dry-run; dnet compose up",
		"host2: would recreate tunnel: its mounted file ", "/tunnel.conf' has changed\n", "host2: would recreate client: it shares")
	p.each("docker exec mounts-tunnel-1 cat /tunnel.conf /scratch/file", "good2 kept|good2 kept")
	p.each("docker exec mounts-client-1 wget -qO /dev/null 127.0.0.1 && echo reached", "reached|reached")

	p.run("mv pages former; mv two pages; dnet compose up --dry-run; dnet compose up",
		"host1: would recreate tunnel", "host2: would recreate tunnel", "/pages/page' has changed\n")
	p.each("docker exec mounts-tunnel-1 cat /pages/page", "two|two")
}
