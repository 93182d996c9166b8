package deploy

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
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

// busySeconds returns the CPU time that this machine has used since its boot.
func busySeconds(t testing.TB) float64 {
	const ticksPerSecond = 100

	text, err := os.ReadFile("/proc/stat")
	check(t, err)

	var user, nice, system, idle, waiting, interrupts, softInterrupts float64
	_, err = fmt.Sscan(strings.TrimPrefix(string(text), "cpu"),
		&user, &nice, &system, &idle, &waiting, &interrupts, &softInterrupts)
	check(t, err)

	return (user + nice + system + interrupts + softInterrupts) / ticksPerSecond
}

// BenchmarkGoalSmallRelease deploys a one-line change to an image of 300 MB, and compares the CPU time of all hosts to
// that with the previous release. It needs an idle machine. With -short, the image is too small for the goals.
func BenchmarkGoalSmallRelease(b *testing.B) {
	const megabytesGoal, cpuGoal = 2, 1.2 // the previous release also sends only the new layers

	size := 300
	if testing.Short() {
		size = 5
	}

	release := func(p project, version string) (megabytes, cpuSeconds float64) {
		p.run("echo " + version + " >version; docker build --tag localhost/layers .")

		before := busySeconds(b)
		megabytes = p.sentMegabytes("dnet compose up", "changed: host2, host3;")

		return megabytes, busySeconds(b) - before
	}

	for b.Loop() {
		previous := binaries.Previous(b)
		p := newLayersProject(b, size, func(h *host) { install(b, h, previous) })
		previousMegabytes, previousCPU := release(p, "1")

		upgrade(b, p.fleet...)
		megabytes, cpu := release(p, "2")

		b.ReportMetric(0, "ns/op")
		b.ReportMetric(megabytes, "MB")
		b.ReportMetric(previousMegabytes, "previous-MB")
		b.ReportMetric(cpu/previousCPU, "CPU-ratio")
		if !testing.Short() && (megabytes > megabytesGoal || cpu/previousCPU > cpuGoal) {
			b.Errorf("sends %.1f MB, in %.2f of the previous release's CPU time; the goals are %d and %.1f",
				megabytes, cpu/previousCPU, megabytesGoal, cpuGoal)
		}
	}
}
