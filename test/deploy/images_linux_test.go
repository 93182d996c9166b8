package deploy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// withContainerdStore gives containerd's image store to the hosts with some numbers, and the classic one to the others.
func withContainerdStore(numbers ...int) func(*host) {
	return func(h *host) {
		h.DockerFlags = fmt.Sprint("--feature containerd-snapshotter=", slices.Contains(numbers, h.Number))
	}
}

// newLayersProject deploys an image with a large layer from the first of three hosts to the others.
func newLayersProject(t testing.TB, megabytes int, changes ...func(*host)) project {
	p := project{fleet: newFleet(t, 3, changes...), t: t, name: "layers"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1", "host2 web", "host3 web")
	p.run(fmt.Sprintf("head -c %d000000 /dev/urandom >libraries; echo 0 >version; dnet compose up", megabytes))

	return p
}

// sentMegabytes runs a script, and returns all that the first host has sent meanwhile.
func (p project) sentMegabytes(script string, texts ...string) float64 {
	p.t.Helper()

	readCounter := func() float64 {
		count, err := strconv.ParseFloat(p.run("cat /sys/class/net/eth0/statistics/tx_bytes"), 64)
		check(p.t, err)

		return count / 1e6
	}

	before := readCounter()
	p.run(script, texts...)

	return readCounter() - before
}

// TestLayersAndOldImages sends releases from each of Docker's image stores to both.
func TestLayersAndOldImages(t *testing.T) {
	kerneltest.NeedLong(t)

	const megabytes = 8
	const countImages = "test $(hostname) = host1 || docker images --quiet --filter label=app=layers | sort -u | wc -l"
	const readVersion = "test $(hostname) = host1 || docker exec layers-web-1 cat /version"

	for name, containerd := range map[string][]int{"from classic": {2}, "from containerd": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			p := newLayersProject(t, megabytes, withContainerdStore(containerd...))

			for i, tag := range []string{"latest", "2", "3"} {
				script := fmt.Sprintf("echo %d >version; TAG=%s dnet compose up --build", i+1, tag)
				if sent := p.sentMegabytes(script, ": received "); sent > megabytes/2 {
					t.Errorf("%s has sent %.1f MB", script, sent)
				}
			}
			p.each(readVersion, "|3|3")
			p.each(countImages, "|2|2")
			p.each("docker images --format '{{.Tag}}' localhost/layers", "2 3 latest|2 3|2 3")

			p.run("docker tag localhost/layers:2 localhost/layers:back")
			p.run("TAG=back dnet compose up", "host2: tag image", "host3: tag image")
			p.each(readVersion, "|2|2")

			// containerd's store accepts a partial archive even if it has the other layers in a different compression.
			p.fleet[1].Run(t, "docker rm --force layers-web-1; docker image prune --all --force")
			p.run("ssh host3 docker save localhost/layers:2 | ssh host2 docker load")
			p.run("echo 4 >version; TAG=4 dnet compose up --build")
			p.each(readVersion, "|4|4")
			isWhole := fmt.Sprintf("test $(docker save localhost/layers:4 | wc -c) -gt %d000000 && echo whole", megabytes)
			p.each(isWhole, "whole|whole|whole")
		})
	}
}

// TestReleaseReadsOnlyItsNewLayers counts the bytes that the builder's Docker writes to its clients, for root and for a login with sudo.
func TestReleaseReadsOnlyItsNewLayers(t *testing.T) {
	const limit = 1_000_000

	for name, containerd := range map[string][]int{"classic": nil, "containerd": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			p := project{fleet: newFleetWithLogins(t, 2, withContainerdStore(containerd...)), t: t, name: "layers"}
			p.fleet[0].Run(t, allowSudoScript+allowSocketsScript)
			image(t, p.fleet[0], "box", "one")
			p.place("host1", "root@host2 web")

			countWritten := func() int {
				count, err := strconv.Atoi(p.run("sed -n 's/^wchar: //p' /proc/$(cat /run/docker.pid)/io"))
				check(t, err)
				return count
			}

			for _, megabytes := range []int{2, 20} {
				p.run(fmt.Sprintf("head -c %d000000 /dev/urandom >libraries; echo 0 >version; dnet compose up --build", megabytes))

				for i, prefix := range []string{"", asLogin} {
					p.run(fmt.Sprintf("echo %d >version; docker build --tag localhost/layers .", i+1))
					before := countWritten()
					output := p.run(prefix+"dnet compose up", ": received ")

					if written := countWritten() - before; written > limit || strings.Contains(output, "second attempt") {
						t.Errorf("on a base of %d MB, Docker writes %d bytes for %sdnet compose up:\n%s", megabytes, written, prefix, output)
					}
					p.fleet[1].Run(t, fmt.Sprintf("docker exec layers-web-1 grep %d /version", i+1))
				}
			}
		})
	}
}
