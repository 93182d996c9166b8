package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

// exchangedMegabytes runs a script, and returns its output, and all that the project's machine has sent and received meanwhile.
func (p project) exchangedMegabytes(script string, texts ...string) (output string, megabytes float64) {
	p.t.Helper()

	readCounters := func() (sum float64) {
		for text := range strings.FieldsSeq(p.run("cat /sys/class/net/eth0/statistics/[rt]x_bytes")) {
			count, err := strconv.ParseFloat(text, 64)
			check(p.t, err)
			sum += count / 1e6
		}
		return sum
	}

	before := readCounters()
	output = p.run(script, texts...)

	return output, readCounters() - before
}

// editLibraries returns a script after which the next build on the first host has a new layer of a size. That layer is in
// the base image, so that it does not have to be uploaded as a part of the build's context.
func editLibraries(megabytes int) string {
	return fmt.Sprintf(`mkdir -p /var/lib/base; cd /var/lib/base; head -c %d000000 /dev/urandom >libraries
		printf 'FROM box\nCOPY libraries /\n' >Dockerfile; docker build --tag base .; rm -r /var/lib/base`, megabytes)
}

// A new layer goes from its builder to the other hosts without passing through the laptop, unless a firewall prevents that.
func TestLayersBypassTheLaptop(t *testing.T) {
	kerneltest.NeedLong(t)

	const megabytes = 20
	hosts := newFleet(t, 3, withContainerdStore(1, 2))
	image(t, hosts[0], "box", "one")

	p := checkOut(t, newLaptop(t, hosts), "layers", "layers")
	p.place("host1 web", "host2 web", "host3 web", "project: directory /var/lib/layers")
	p.run("sed -i 's/FROM box/FROM base/' Dockerfile; touch libraries version")

	release := func(texts ...string) float64 {
		t.Helper()
		hosts[0].Run(t, editLibraries(megabytes))
		output, exchanged := p.exchangedMegabytes("dnet compose up --build", append(texts, "changed: host1, host2, host3;")...)
		if len(texts) == 0 && strings.Contains(output, "this machine's connection") {
			t.Errorf("the image is announced as passing through the laptop:\n%s", output)
		}
		return exchanged
	}

	for _, when := range []string{"the first image", "a new layer"} {
		if exchanged := release(); exchanged > megabytes/4 {
			t.Errorf("for %s of %d MB, the laptop has sent and received %.1f MB", when, megabytes, exchanged)
		}
	}

	hosts[2].Run(t, `nft 'table inet closed {
		chain in { type filter hook input priority 0; tcp dport 2386 reject with tcp reset; }
		chain out { type filter hook output priority 0; tcp dport 2386 reject with tcp reset; }
	}'`)
	exchanged := release("host3: cannot get image localhost/layers:latest directly from host1", "this machine's connection")
	if exchanged < 2*megabytes || exchanged > 2.5*megabytes {
		t.Errorf("with one host that is cut off, the laptop has sent and received %.1f MB, want about %d", exchanged, 2*megabytes)
	}
}

// incompleteImageScript creates the image "partial" as a pull does in containerd's store if the host already has its layer,
// from a classic store: the image runs, but its compressed blob is missing.
const incompleteImageScript = `mkdir -p /run/oci/blobs/sha256; cd /run/oci
	echo '{"imageLayoutVersion": "1.0.0"}' >oci-layout
	blob() { sum=$(sha256sum <$2 | cut -c-64); cp $2 blobs/sha256/$sum
		echo "{\"mediaType\": \"application/vnd.oci.image.$1\", \"digest\": \"sha256:$sum\", \"size\": $(wc -c <$2)$3}"; }
	tar -c -C /run/box . >/run/layer; gzip -c /run/layer >/run/layer.gz
	load() {
		echo "{\"architecture\": \"$(docker version --format '{{.Server.Arch}}')\", \"os\": \"linux\", \"created\": \"2020-01-01T00:00:00Z\",
			\"config\": {\"Env\": [\"PATH=/bin\", \"NAME=$1\"], \"Cmd\": [\"sh\", \"/serve\"]},
			\"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum </run/layer | cut -c-64)\"]}}" >/run/config
		echo "{\"schemaVersion\": 2, \"mediaType\": \"application/vnd.oci.image.manifest.v1+json\",
			\"config\": $(blob config.v1+json /run/config), \"layers\": [$(blob $2 $3)]}" >/run/manifest
		name=", \"annotations\": {\"io.containerd.image.name\": \"docker.io/library/$1:latest\"}"
		echo "{\"schemaVersion\": 2, \"manifests\": [$(blob manifest.v1+json /run/manifest "$name")]}" >index.json
		rm -f blobs/sha256/$(sha256sum </run/layer.gz | cut -c-64); tar -c * | docker load
	}
	load whole layer.v1.tar /run/layer; load partial layer.v1.tar+gzip /run/layer.gz`

func TestImageWithoutAllItsBlobs(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{fleet: newFleet(t, 3, withContainerdStore(1, 2)), t: t, name: "layers"}
	p.fleet[0].Run(t, imageScript+"image box one; docker rmi box\n"+incompleteImageScript)
	p.place("host1 web", "host2 web", "host3 web")
	p.run(`echo 'services: {web: {image: "${IMAGE:-partial}", pull_policy: never, network_mode: none}}' >compose.yaml; dnet compose up`)

	const readName = "docker exec layers-web-1 sh -c 'echo $NAME'"
	p.each(readName, "partial|partial|partial")
	p.run("dnet compose up", "changed: none;")

	p.run("IMAGE=whole dnet compose up; dnet compose rollback")
	p.each(readName, "partial|partial|partial")
}

// BenchmarkGoalNewLayer times a release with a new layer of 300 MB, from a laptop to three hosts, with containerd's store and
// default settings. The hosts run the previous release and the current one in turns. The layer is built before the command.
func BenchmarkGoalNewLayer(b *testing.B) {
	const megabytes, limit = 300, 1.1

	hosts := newRelease(b, 3, withContainerdStore(1, 2, 3), func(h *host) { install(b, h, binaries.Previous(b)) }).fleet
	installBuildx(b, hosts[0])
	laptop := newLaptop(b, hosts, func(h *host) { // a laptop usually shares the first host's programs
		h.BootScript = strings.ReplaceAll(h.BootScript, hosts[0].Programs, binaries.Dir(b, programNames()...))
	})
	check(b, os.CopyFS(filepath.Join(laptop.Dir, "previous"), os.DirFS(binaries.Previous(b))))

	timeRelease := func(programs, dnet, name string) float64 {
		for _, h := range hosts {
			install(b, h, programs)
			check(b, errors.Join(h.StopDnet(syscall.SIGTERM), h.StartDnet(testhost.ProgramsDir)))
			h.Await(b, "dnet cluster wait")
		}

		p := checkOut(b, laptop, name, "release")
		p.place("host1 app proxy db", "host2 app proxy", "host3 app proxy", "project: directory /var/lib/"+name)
		compose := "DOCKER_BUILDKIT=1 " + dnet + " compose -p " + name
		p.run(compose + " up; sed -i 's/FROM box/FROM base/' app/Dockerfile")
		hosts[0].Run(b, "export DOCKER_BUILDKIT=1; "+editLibraries(megabytes))

		began := time.Now()
		p.run(compose+" up --build", "changed: host1, host2, host3;")
		seconds := time.Since(began).Seconds()

		p.run(compose + " down --rmi local")
		hosts[0].Run(b, "docker rmi base; docker builder prune --all --force")
		return seconds
	}

	var before, after []float64
	for b.Loop() {
		for i := range max(*rounds/4, 1) {
			before = append(before, timeRelease(binaries.Previous(b), "/var/lib/previous/dnet", fmt.Sprint("previous", i)))
			after = append(after, timeRelease(binaries.Dir(b, programNames()...), "dnet", fmt.Sprint("current", i)))
		}
	}

	ratio := stats.Median(after) / stats.Median(before)
	b.Logf("previous: %.1f s; current: %.1f s", before, after)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ratio, "ratio")
	if ratio > limit {
		b.Errorf("the release takes %.2f of the previous release's time; the limit is %.2f", ratio, limit)
	}
}
