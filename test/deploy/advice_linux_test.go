package deploy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// follow runs the numbered commands that dnet compose has printed in output.
func (p project) follow(output string, count int) {
	p.t.Helper()
	commands := regexp.MustCompile(`(?m)^dnet: \d+\. (.*)$`).FindAllStringSubmatch(output, -1)
	if len(commands) != count {
		p.t.Fatalf("want %d commands:\n%s", count, output)
	}
	for _, command := range commands {
		p.run(command[1])
	}
}

// TestAdvice runs the commands that up suggests, for returning to Docker's bridge and for moving a service's data.
func TestAdvice(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2), t, "advice"}
	image(t, p.fleet[0], "box", "one")
	const data, reaches = "cat /data/x /dir/x /file", "dnet compose exec %s timeout 2 wget -qO- db"
	p.run(`touch file; docker compose up --detach; docker compose exec one sh -c 'echo kept >/anonymous/x'
		docker compose exec db sh -c 'echo volume >/data/x; chown 7 /data/x; echo directory >/dir/x; echo file >/file'`)
	p.place("host1", "host2 two")
	p.follow(p.fails("SHELL_OF_DB=false dnet compose up --yes", "to go back to Docker's bridge"), 5)
	p.run("docker network inspect --format {{.Driver}} advice_default; docker exec advice-one-1 sh -ec 'cat /anonymous/x; wget -qO- db'", "bridge\nkept\ndb/")
	p.run("docker exec advice-one-1 ping -c 1 -W 5 " + testhost.Router) // the overlay has given the subnet back
	p.runs("db one two|")

	p.run("dnet compose up --yes")
	p.run(fmt.Sprintf(reaches, "one"))
	p.fails(fmt.Sprintf(reaches, "two"))
	p.place("host1", "host2 one two db")
	_, move, _ := strings.Cut(p.fails("dnet compose up", "volume advice_data"), " run: ")
	p.run(move, "host2: received volume advice_data")
	p.runs("|db one two")
	p.run("dnet compose exec one cat /anonymous/x", "kept")
	p.run("dnet compose exec db sh -c '"+data+"; stat -c %u /data/x'", "volume\ndirectory\nfile\n7")

	p.run("CLIENT=two dnet compose up two", "beside the old one", "old policies stay in effect")
	p.run(fmt.Sprintf(reaches+"; "+reaches, "one", "two"))
	p.run("CLIENT=two dnet compose up; dnet policy ls | grep -c advice", "replace policy db.advice_default", "\n1")
	p.fails(fmt.Sprintf(reaches, "one"))
	p.run("sed '/x-dnet/,$d' compose.yaml >open.yaml; dnet compose -f open.yaml up --yes", "remove policy db.advice_default")
	p.run(fmt.Sprintf(reaches, "one"))
}

// TestManyFilesAndContainers checks that a deployment needs only one SSH login, however many files and containers it has.
func TestManyFilesAndContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2, hardened(t)), t, "site"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1", "host2 web", "service web: start-first") // so that its containers share the port
	for _, size := range []struct{ files, containers int }{{10, 1}, {10_000, 16}} {
		before := p.logins(p.fleet[1])
		p.run(fmt.Sprintf("(cd conf; seq %d | split --lines 1 --suffix-length 4); dnet compose up --scale web=%d >log 2>&1 || { tail log; false; }", size.files, size.containers))
		p.run(fmt.Sprintf("dnet compose logs --follow web >lines & until test $(grep -sc started lines) = %d; do kill -0 $!; sleep 0.1; done 2>/dev/null; kill $!", size.containers))
		if logins := p.logins(p.fleet[1]) - before; logins != 2 {
			t.Errorf("two commands for %+v have logged in %d times", size, logins)
		}
		p.run("dnet compose exec web sh -c 'ls /conf | wc -l'", strconv.Itoa(size.files+1))
	}
}

// BenchmarkGoalImageMemory measures the peak memory of both ends while they pass an image of 1 GB.
func BenchmarkGoalImageMemory(b *testing.B) {
	const limit = 100 // MiB
	for b.Loop() {
		p := project{newFleet(b, 2), b, "site"}
		image(b, p.fleet[0], "box", "one")
		p.place("host1", "host2 web")
		p.fleet[0].Run(b, imageScript+"head -c 1000000000 /dev/urandom >/run/box/large; image box large")
		out := p.run(`dnet compose up >log 2>&1 & while kill -0 $! 2>/dev/null; do
			grep -s VmHWM /proc/$!/status || true; ssh host2 'grep -sh VmHWM /proc/$(pgrep -x dnet-compose)/status' || true; sleep 1; done; wait $!; cat log`, "get image box")
		var peak int
		for _, match := range regexp.MustCompile(`VmHWM:\s*(\d+)`).FindAllStringSubmatch(out, -1) {
			kib, _ := strconv.Atoi(match[1]) // it has only digits
			peak = max(peak, kib>>10)
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(peak), "MiB")
		if peak == 0 || peak > limit {
			b.Errorf("the peak is %d MiB; the limit is %d", peak, limit)
		}
	}
}
