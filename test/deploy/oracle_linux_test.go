package deploy

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestSameAsCompose plays one short sequence, on a project whose dependencies cross between the hosts twice.
func TestSameAsCompose(t *testing.T) {
	l := randomLayout(rand.New(rand.NewPCG(0, 0)))
	l.hosts = map[string][]string{"db": {"host2"}, "migrate": {"host1"}, "app": {"host1"}, "proxy": {"host1", "host2"}, "tool": {"host1"}}

	const fromLaptop = false
	o := newOracle(t, l, fromLaptop)

	o.play([]step{starting("compose up -d"), printing("compose port proxy 80")})
	if isLongForm() {
		o.play([]step{
			printing("seq 500000 | compose exec -T db sh -c 'head -n 1; exit 5'"),
			{script: "compose rm --stop --force db"},
			starting("echo app=1 >>.env; compose up -d app"),
			// A failed optional dependency holds nothing up, but fails a command that waits for every service.
			// The proxy changes too, because Compose's releases disagree on whether an unchanged dependent restarts.
			starting("sed -i 's/restart:/required: false, &/g' compose.yaml; app=2 proxy=2 STATUS=3 compose up -d --wait=false"),
			starting("app=3 proxy=3 STATUS=3 compose up -d --wait"),
		})
	}
	o.play([]step{{script: "compose down --volumes", stops: true, planned: isLongForm()}})
}

// TestSameAsComposeBySeed plays generated sequences, every third from a laptop.
func TestSameAsComposeBySeed(t *testing.T) {
	kerneltest.NeedLong(t)

	kerneltest.PlayStories(t, kerneltest.FirstSeeds(3), func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		newOracle(t, randomLayout(random), seed%3 == 0).play(randomSteps(random, int(seed)))
	})
}

// oracle runs one project twice: by Docker Compose on the first host's bridge, and by dnet compose on two hosts.
type oracle struct {
	layout
	t           *testing.T
	plain, ours side
}

func newOracle(t *testing.T, l layout, fromLaptop bool) *oracle {
	hosts := newFleet(t, 2)
	image(t, hosts[0], "box", "one")
	o := &oracle{
		layout: l,
		t:      t,
		plain:  side{project: project{fleet: hosts[:1], t: t, name: "stock"}, command: "docker compose", port: 18080},
		ours:   side{project: project{fleet: hosts, t: t, name: "spread"}, command: "dnet compose", port: 28080},
	}
	o.plain.checkout = o.plain.project
	o.ours.checkout = o.ours.project

	lines := l.hostsFile()
	if fromLaptop {
		hosts[0].Run(t, "docker save box | ssh host2 docker load") // as if both had pulled it
		o.ours.checkout = project{fleet: fleet{newLaptop(t, hosts)}, t: t, name: "alice/spread"}
		lines += "\nproject: directory /var/lib/apps/spread"
	}

	for _, s := range []side{o.plain, o.ours} {
		s.write("compose.yaml", l.composeFile())
		s.write(".env", fmt.Sprintf("PORT=%d\n", s.port))
		s.write("motd", "text\n")
	}
	o.ours.write("compose.hosts", lines)
	t.Logf("%v\n%s", l.dependencies, lines)
	return o
}

func (o *oracle) play(steps []step) {
	for _, s := range steps {
		start := time.Now()
		plain, ours := o.playStep(s)
		o.t.Logf("%4.1f s, status %d: %s", time.Since(start).Seconds(), ours.status, s.script)
		if o.t.Failed() {
			o.t.Fatalf("docker compose:\n%s%s\ndnet compose:\n%s%s", plain.stdout, plain.stderr, ours.stdout, ours.stderr)
		}
	}
}

func (o *oracle) playStep(s step) (plain, ours outcome) {
	if s.plain != "" && s.differs == "" {
		o.t.Fatalf("%s: no intended difference justifies another script for Docker Compose", s.script)
	}
	var before, named, possible []string
	if s.planned {
		named, possible = o.ours.dryRun(s.script)
		before = o.ours.inventory(o.plain.volumes())
	}

	plainHistory, ourHistory := o.plain.record(), o.ours.record()
	defer plainHistory()
	defer ourHistory()
	var both errgroup.Group
	both.Go(func() (err error) {
		plain, err = o.plain.execute(cmp.Or(s.plain, s.script))
		return err
	})
	both.Go(func() (err error) {
		ours, err = o.ours.execute(s.script)
		return err
	})
	check(o.t, both.Wait())
	o.awaitSettled(s.differs == waitsForAll)

	o.compareOutcomes(s, plain, ours)
	o.compareContainers(s, plainHistory(), ourHistory())
	o.compareOrder(s, plainHistory(), ourHistory())
	if s.differs != waitsForAll && !o.t.Failed() {
		o.compareAnswers()
	}
	if s.planned {
		o.compareWithDryRun(before, named, possible)
	}
	return plain, ours
}

func (o *oracle) awaitSettled(mayBeSick bool) {
	for range kerneltest.Poll(3 * kerneltest.Limit) {
		if o.plain.isSettled(mayBeSick) && o.ours.isSettled(mayBeSick) {
			return
		}
	}
	o.t.Error("the containers do not settle")
}

func (o *oracle) compareOutcomes(s step, plain, ours outcome) {
	if plain.status != 0 && s.script == "compose up -d" {
		o.t.Error("Compose cannot start the project, so there is nothing to compare")
	}

	agree := (plain.status == 0) == (ours.status == 0) // see ownExitCodes
	switch {
	case s.differs == waitsForAll:
		agree = plain.status == 0 && ours.status != 0
	case s.prints:
		agree = plain.status == ours.status
	}
	if !agree {
		o.t.Errorf("the exit status is %d, and Compose's %d", ours.status, plain.status)
	}

	if got, want := o.ours.lines(ours.stdout), o.plain.lines(plain.stdout); s.prints && !slices.Equal(got, want) {
		o.t.Errorf("the output is %q, and Compose's %q", got, want)
	}
}

// compareContainers expects each of a service's hosts to have what Compose has (see scalesByHost), and the others nothing.
func (o *oracle) compareContainers(s step, plain, ours history) {
	if s.rejoins {
		plain, ours = nil, nil
	}

	reference := o.plain.containers(o.plain.fleet[0])
	for _, h := range o.ours.fleet {
		containers := o.ours.containers(h)
		for _, service := range oracleServices() {
			want := plain.describe(reference, service)
			switch turn := slices.Index(o.hosts[service], h.Name); {
			case turn < 0:
				want = ""
			case s.differs == keepsOld && (service == "app" || service == "proxy"):
				want = "running"
			case s.differs == waitsForAll && service == "proxy" && len(o.hosts[service]) > 1:
				continue // the rollout ends at the first replica
			}
			if got := ours.describe(containers, service); got != want {
				o.t.Errorf("%s: the containers of %s are %q, want %q", h.Name, service, got, want)
			}
		}
	}
}

func (o *oracle) compareOrder(s step, plain, ours history) {
	for _, d := range o.dependencies {
		if s.starts && ours.startedEarly(d) && !plain.startedEarly(d) {
			o.t.Errorf("%s has started before %s met the condition %s", d.service, d.on, d.condition)
		}
		if s.stops && ours.stoppedLate(d) && !plain.stoppedLate(d) {
			o.t.Errorf("%s was stopped while %s still ran", d.on, d.service)
		}
	}
}

// compareAnswers compares what clients get at the published port, while the proxy runs.
func (o *oracle) compareAnswers() {
	first := o.plain.fleet[0]
	if !strings.Contains(history(nil).describe(o.plain.containers(first), "proxy"), "running") {
		return
	}
	want, err := testhost.Get(first.Address(), o.plain.port)
	check(o.t, err)

	for _, h := range o.ours.fleet {
		if !slices.Contains(o.hosts["proxy"], h.Name) {
			continue
		}
		for range 8 {
			if got, err := testhost.Get(h.Address(), o.ours.port); got != want || err != nil {
				o.t.Errorf("a client of %s gets %q, %v; with Compose it gets %q", h.Name, got, err, want)
				return
			}
		}
	}
}

// compareWithDryRun checks that a command has stopped and deleted exactly what its dry run named.
func (o *oracle) compareWithDryRun(before, named, possible []string) {
	after := o.ours.inventory(nil)
	gone := slices.DeleteFunc(before, func(item string) bool { return slices.Contains(after, item) })
	gone = slices.DeleteFunc(gone, func(item string) bool { return slices.Contains(possible, item) && !slices.Contains(named, item) })
	slices.Sort(gone)
	slices.Sort(named)
	if !slices.Equal(gone, named) {
		o.t.Errorf("the dry run names:\n%s\nbut the command did:\n%s", strings.Join(named, "\n"), strings.Join(gone, "\n"))
	}
}
