package deploy

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestAddressesOfHosts reaches the command's own Docker by its address, and another host by a Docker context. It then follows the
// advice for a line without a login.
func TestAddressesOfHosts(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 2), t, "site"}
	image(t, p.fleet[0], "box", "one")
	const own, showKey = "here=unix:///run/docker.sock web db", "docker exec site-web-1 cat /run/secrets/key"

	p.place(own, "host2=second web")
	p.run("echo first >key; docker context create second --docker host=ssh://host2; dnet compose up; test -e compose.override.yaml")
	p.each(showKey, "first|first")

	p.place(own, "host2=tcp://192.0.2.2:2375 web")
	refusal := p.fails("echo second >key; dnet compose up", "needs an SSH login")
	p.each(showKey, "second|first")

	p.place(own, findAdvice(t, refusal, "change its line to: "))
	p.run("dnet compose up")
	p.each(showKey, "second|second")
}
