package deploy

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestRollback undoes a release, and a failed one, under load. The first host has containerd's image store, which drops
// an image that has lost its tag.
func TestRollback(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 2, func(h *host) {
		if h.Number == 1 {
			h.DockerFlags = "--feature containerd-snapshotter=true"
		}
	}), t, "rollback"}

	prepare := func(version string) {
		image(t, p.fleet[0], "box", "a"+version)
		p.run(fmt.Sprintf(`mkdir -p conf; echo b%s >conf/page; echo c%[1]s >motd; echo key%[1]s >conf/key
			printf "VERSION='d\$%[1]s'" >web.env`, version))
	}
	runs := func(want string) {
		t.Helper()
		p.each(`docker exec rollback-web-1 sh -c 'cat /version /conf/page /motd /conf/key /run/secrets/key; echo $VERSION'`, want+"|"+want)
	}

	// The second host has never run the first version.
	p.place("host1 web", "host2", "service web: start-first")
	prepare("1")
	p.run("dnet compose up")
	p.place("host1 web", "host2 web", "service web: rollback")
	prepare("2")
	p.run("dnet compose up")

	p.underLoad(8080, p.fleet, "dnet compose rollback; dnet compose ps", `service "web" is rolled back`)
	runs("a1 b1 c1 d$1 key2 key2")
	p.run(`dnet compose ps | grep " $(docker inspect --format '{{slice .Image 7 19}}' rollback-web-1) "`)
	p.run("dnet compose up")
	runs("a2 b2 c2 d$2 key2 key2")

	image(t, p.fleet[0], "box", "bad")
	p.underLoad(8080, p.fleet, "echo bad >conf/page; ! dnet compose up", "web is rolled back", "unchanged: host2")
	runs("a2 b2 c2 d$2 key2 key2")

	p.down()
	p.fails("dnet compose rollback", "the hosts have recorded no deployment")
}
