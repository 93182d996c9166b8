package parity

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var length = flag.Int("length", 8, "the number of moves in a sequence, of which every fourth is an outage")

// TestSequences runs a random sequence for each seed. Each gets new hosts, so that it does not depend on the seeds before it.
func TestSequences(t *testing.T) {
	kerneltest.NeedLong(t)
	testhost.Reserve(t, 3)
	testhost.UseDocker(t)
	composePath(t)

	kerneltest.PlayStories(t, kerneltest.FirstSeeds(10), func(t *testing.T, seed uint64) {
		(&sequence{twins: newTwins(t), t: t, random: rand.New(rand.NewPCG(seed, 0))}).play()
	})
}

// sequence generates random commands. It picks each from the commands that are valid for the current containers on Docker's
// bridge.
type sequence struct {
	*twins
	t      *testing.T
	random *rand.Rand
	// known matches the differences that the table already declares for the project's settings.
	known string
	// names lists every name that a container has had so far, so that we notice a name that still resolves after it should
	// be gone.
	names []string
}

func pick[T any](q *sequence, from ...T) T { return from[q.random.IntN(len(from))] }

func placeOf(service string) place {
	if service == "proxy" || service == "web" {
		return first
	}
	return second
}

func (c *container) service() string { return c.Config.Labels["com.docker.compose.service"] }

func (q *sequence) play() {
	q.names = []string{"proxy", "web", "worker", "db", "api", "guest"}
	q.commands(append(q.project(), upAll()...)...)
	for i := range *length {
		if i%4 == 2 {
			q.outage()
		} else {
			q.commands(q.move()...)
		}
	}
	check(q.t, q.each((*site).clear))
}

func upAll() []step { return []step{{first, up + "proxy web"}, {second, up + "worker db"}} }

// project returns the steps that start two services on each host. The alias "api" exists on both hosts and both networks.
func (q *sequence) project() []step {
	holders, options := pick(q, false, true), pick(q, "", "", "<<|one_interface: \"true\">>")
	if options != "" {
		q.known = `^-\S+ lists `
	}
	service := func(name, keys, aliases string, networks ...string) string {
		entry := "aliases: [" + aliases + "]"
		if holders {
			entry += "<<|, driver_opts: {holder: " + name + "}>>"
		}
		for i := range networks {
			networks[i] += ": {" + entry + "}"
		}
		return fmt.Sprintf("%s: {image: box, restart: %q, networks: {%s}, %s}, ", name, pick(q, "no", "unless-stopped", "unless-stopped", "unless-stopped"), strings.Join(networks, ", "), keys)
	}
	services := service("proxy", `ports: ["8080:80"]`, "", "front") + service("web", pick(q, "", `ports: ["8082:80"]`), "api", "front", "back") +
		service("worker", "", "api", "front", "back") + service("db", `hostname: sql, ports: ["8081:81/udp"]`, "", "back")
	return project(services, fmt.Sprintf("front: {%s}, back: {%s, internal: %t}", driver("p_front", options, ""), driver("p_back", "", ""), pick(q, false, true)))
}

// move picks the next random command, to suit the state of one service. One time in 25, it takes the whole project down and up instead.
func (q *sequence) move() []step {
	if q.random.IntN(25) == 0 {
		return append([]step{{both, "compose down --remove-orphans"}}, upAll()...)
	}
	name := pick(q, "proxy", "web", "worker", "db")
	all, err := q.bridge.containers()
	check(q.t, err)
	own := slices.DeleteFunc(all, func(c *container) bool { return c.service() != name })
	var choices []string
	switch {
	case len(own) == 0:
		choices = []string{up + name, up + name, "compose create " + name}
	case own[0].State.Status == "paused":
		choices = []string{"compose unpause " + name, "compose unpause " + name, "compose stop " + name}
	case own[0].State.Status == "running":
		choices = q.movesOfRunning(own[0])
	default:
		choices = []string{up + name, "compose start " + name, "compose restart " + name, "compose rm --force " + name}
	}
	return []step{{placeOf(name), pick(q, choices...)}}
}

func (q *sequence) movesOfRunning(c *container) []string {
	name := c.service()
	choices := []string{up + "--force-recreate " + name, "compose run --rm -T " + name + " hostname", "docker rename " + c.Name + " re" + c.Name}
	for _, verb := range []string{"stop", "restart", "kill", "pause", "rm --stop --force"} {
		choices = append(choices, "compose "+verb+" "+name)
	}
	if name == "worker" { // it publishes no port
		choices = append(choices, "compose scale worker=1", "compose scale worker=2", "compose scale worker=3")
	}
	for _, network := range []string{"p_front", "p_back", "other"} {
		if _, on := c.NetworkSettings.Networks[network]; !on {
			choices = append(choices, "docker network connect --alias guest "+network+" "+c.Name)
		} else if len(c.NetworkSettings.Networks) > 1 {
			choices = append(choices, "docker network disconnect "+network+" "+c.Name)
		}
	}
	return choices
}

func (q *sequence) commands(steps ...step) {
	for _, step := range steps {
		q.t.Logf("%s$ %s", step.where, step.script)
	}
	q.do(func(s *site) error {
		_, err := s.play(steps)
		return err
	})
}

// do applies a change to both sites, and then compares them.
func (q *sequence) do(change func(*site) error) {
	check(q.t, q.each(change))
	all, err := q.bridge.containers()
	check(q.t, err)
	for _, c := range all {
		if !slices.Contains(q.names, c.Name) {
			q.names = append(q.names, c.Name)
		}
	}
	check(q.t, testhost.Await(*settle, "the twins to agree", func() error {
		bridge, overlay, err := q.survey(q.names)
		if err != nil {
			return err
		}
		found := without(differences(bridge, overlay), q.known)
		if len(found) > 0 {
			q.t.Logf("%d differences so far, such as %s", len(found), found[0])
		}
		return wantNone(found)
	}))
}

func (q *sequence) outage() {
	where := pick(q, both, first, second)
	kind := pick(q, "restart dnet", "kill dnet", "stop Docker", "stop Docker", "reboot", "power cut")
	q.t.Logf("%s: %s", where, kind)
	switch kind {
	case "restart dnet":
		q.restartDnet(where, syscall.SIGTERM)
	case "kill dnet":
		q.restartDnet(where, syscall.SIGKILL)
	case "stop Docker":
		stop, start := q.interrupt(where, func(h *testhost.Server) error { return h.StopDocker(syscall.SIGTERM) },
			func(h *testhost.Server) error { return errors.Join(h.StartDocker(), h.AwaitDocker()) })
		q.do(stop)
		q.t.Logf("%s: start Docker", where)
		q.do(start)
	case "reboot":
		q.reboot(where, (*testhost.Server).ShutDown)
	case "power cut":
		q.reboot(where, (*testhost.Server).PowerOff)
	}
}

func (q *sequence) restartDnet(where place, signal syscall.Signal) {
	q.do(func(s *site) error {
		if !s.overlay {
			return nil
		}
		return testhost.Together(s.at(where), func(h *testhost.Server) error {
			return errors.Join(h.StopDnet(signal), h.StartDnet(testhost.ProgramsDir))
		})
	})
}

// reboot reboots hosts, and compares the sites only once they are back. A single host with a bridge has no equivalent of a
// host being down.
func (q *sequence) reboot(where place, off func(*testhost.Server) error) {
	stop, start := q.interrupt(where, off, powerOn)
	check(q.t, q.each(stop))
	q.do(start)
}

// interrupt returns the changes that begin and end an outage. If the outage affects only one of the overlay's hosts, the
// bridge site simulates it by stopping the same containers, and later starting the ones that have a restart policy.
func (q *sequence) interrupt(where place, off, on func(*testhost.Server) error) (stop, start func(*site) error) {
	all, err := q.bridge.containers()
	check(q.t, err)
	var stopping, starting string
	for _, c := range all {
		if c.State.Pid != 0 && placeOf(c.service()) == where {
			stopping += "docker stop " + c.Name + "\n"
			if c.HostConfig.RestartPolicy.Name == "unless-stopped" {
				starting += "docker start " + c.Name + "\n"
			}
		}
	}
	change := func(onHost func(*testhost.Server) error, instead string) func(*site) error {
		return func(s *site) error {
			if s.overlay || where == both {
				return testhost.Together(s.at(where), onHost)
			}
			_, err := s.run(where, instead)
			return err
		}
	}
	return change(off, stopping), change(on, starting)
}
