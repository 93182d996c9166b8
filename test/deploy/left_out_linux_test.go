package deploy

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestLeftOutHostStopsWhatItHasMissed deploys without a host that keeps running, and then without one that is off.
func TestLeftOutHostStopsWhatItHasMissed(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2), t, "left"}
	first, second := p.fleet[0], p.fleet[1]
	image(t, first, "box", "one")
	check(t, first.Write("my projects/left/compose.yaml", `
services:
  web: {image: box, restart: always, environment: [VERSION]}
  cache: {image: box, restart: always}
  cron: {image: box, restart: always}`))
	const runsOnlyCache = `test "$(docker ps --format {{.Names}})" = left-cache-1`

	p.place("host1 web cache", "host2 web cache cron")
	p.run("VERSION=1 dnet compose up")
	p.place("host1 web cache cron", "host2 web cache")
	p.run("VERSION=2 dnet compose up --without host2")
	second.Await(t, runsOnlyCache)

	p.place("host1 web cache", "host2 web cache cron")
	p.run("VERSION=2 dnet compose up")
	p.runs("cache web|cache cron web")

	check(t, second.PowerOff())
	p.place("host1 web cache cron", "host2 web cache")
	p.run("VERSION=3 dnet compose up --without host2")
	check(t, second.PowerOn())
	check(t, second.AwaitDocker())
	second.Await(t, runsOnlyCache)
	second.Run(t, "docker start left-cron-1 2>&1 | grep 'has been deployed without this host'")

	p.run("VERSION=3 dnet compose up")
	p.runs("cache cron web|cache web")
}
