package dnet

import (
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var soakTime = flag.Duration("soak", 0, "the `duration` of BenchmarkSoak; 0 skips it")

const (
	// soakPace is the time from the start of one round of churn to the next. It keeps the soak at about a tenth of a core.
	soakPace = 30 * time.Second
	// soakPatience is how long a starved cluster may take to form, or to remove an object.
	soakPatience = 5 * time.Minute
	// fullSoak is the shortest soak that judges memory and the store. It covers four of etcd's compactions, of which the first
	// drops nothing.
	fullSoak = 45 * time.Minute
)

// BenchmarkSoak checks that what three hosts hold levels off while containers, networks, services, policies and DNS names come
// and go. It needs programs with the intervals of a release; "make long ONLY=soak" runs it.
func BenchmarkSoak(b *testing.B) {
	if *soakTime <= 0 {
		b.Skip("needs -soak DURATION")
	}
	for b.Loop() {
		hosts := newServingCluster(b)
		for _, text := range judgeSoak(soak(b, hosts), *soakTime >= fullSoak) {
			b.Error(text)
		}
	}
}

// newServingCluster returns three etcd members. Each runs a backend of the published service "web" in the network "app". The
// backends are named web0, web1 and web2.
func newServingCluster(t testing.TB) []*machine {
	t.Helper()
	hosts := newCluster(t, 3)
	hosts[0].awaitFor(soakPatience, "three etcd members", func() error {
		if out, err := hosts[0].try("cluster", "ls", "--format", "{{.Store}}"); err != nil || strings.Count(out, "true") != len(hosts) {
			return errors.Join(err, errors.New(out))
		}
		return nil
	}, hosts[0].daemon.log)
	hosts[0].dnet("network", "create", "--driver", "overlay", "app")
	for i, m := range hosts {
		name := fmt.Sprint("web", i)
		m.dnet("container", "create", name)
		m.dnet("network", "connect", "--service", "web", "--publish-service", "8080:80", "app", name)
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	return hosts
}

// soak runs rounds of churn for the duration of -soak. It prints and returns the sample taken after each.
func soak(b *testing.B, hosts []*machine) (samples []sample) {
	meter, start := newMeter(b, hosts), time.Now()
	fmt.Println(sampleHeader()) // the log of a benchmark is cut short
	for round := 0; time.Since(start) < *soakTime; round++ {
		next := time.Now().Add(soakPace)
		c := &churn{hosts: hosts, round: round}
		churnErr := c.create()
		if churnErr != nil { // a starved cluster may time out; judgeSoak limits how often
			fmt.Printf("round %d failed: %v\n", round, churnErr)
		}
		if err := c.remove(); err != nil {
			b.Fatalf("round %d: %v", round, err)
		}
		time.Sleep(time.Until(next))
		var s sample
		hosts[0].awaitFor(soakPatience, "a sample", func() (err error) {
			s, err = meter.take()
			return err
		}, hosts[0].daemon.log)
		s.at, s.failed = time.Since(start), churnErr != nil
		fmt.Println(s)
		samples = append(samples, s)
	}
	return samples
}

// churn is one round of the soak. All names are new in each round, so that anything kept by name piles up.
type churn struct {
	hosts []*machine
	round int
	// removals undo the commands that have run, oldest first.
	removals []func() error
}

// on runs a command on a host. The hosts swap roles each round, and # stands for the round's number.
func (c *churn) on(role int, command string) (string, error) {
	arguments := strings.Fields(strings.ReplaceAll(command, "#", fmt.Sprint(c.round)))
	out, err := c.hosts[(c.round+role)%len(c.hosts)].try(arguments...)
	if err != nil {
		err = fmt.Errorf("dnet %s: %w: %s", strings.Join(arguments, " "), err, out)
	}
	return strings.TrimSpace(out), err
}

// create creates the round's objects, and connects to them by name from other hosts.
func (c *churn) create() error {
	kind := []string{"--encrypt", "--encrypt=false", "--encrypt --ipv6", "--encrypt=false --ipv6"}[c.round%4]
	for _, step := range []struct {
		role           int
		create, remove string
	}{
		{0, "network create --driver overlay " + kind + " net#", "network rm net#"},
		{0, fmt.Sprintf("service create --publish %d:80 db#.net#", 10000+c.round%10000), "service rm db#.net#"},
		{0, "policy create only#.net# --to app=db# --from app=job# --port 80", "policy rm only#.net#"},
		{1, "container create server#", "rm --force server#"},
		{1, "network connect --service db# --label app=db# net# server#", ""},
		{1, "network connect --alias alias# app server#", ""},
		{2, "network create local#", "network rm local#"},
		{2, "run --network local# --publish 80 -- true", ""},
	} {
		if step.remove != "" { // first, because a command that times out may still take effect
			c.removeLater(step.role, step.remove)
		}
		if _, err := c.on(step.role, step.create); err != nil {
			return err
		}
	}
	key, err := c.on(1, "sandbox key server#")
	if err != nil {
		return err
	}
	stop, err := kerneltest.StartServer(key, "served", ":80")
	if err != nil {
		return err
	}
	defer stop()
	return errors.Join(
		c.fetch(0, "run --network net# --label app=job#", "db#", "served"),
		c.fetch(2, "run --network app", "web", "web"),
		c.fetch(0, fmt.Sprint("exec web", c.round%len(c.hosts)), "alias#", "served"),
	)
}

// fetch waits until a container, which the command starts or enters, gets an answer from a name.
func (c *churn) fetch(role int, command, name, want string) error {
	return testhost.Await(kerneltest.Limit, "an answer", func() error {
		out, err := c.on(role, command+" -- curl --silent --show-error --max-time 5 telnet://"+name+":80")
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("%s answered %q, want %q", name, out, want)
		}
		return err
	})
}

func (c *churn) removeLater(role int, command string) {
	const notFound = 3 // dnet's exit code
	c.removals = append(c.removals, func() error {
		_, err := c.on(role, command)
		if exit := new(exec.ExitError); errors.As(err, &exit) && exit.ExitCode() == notFound {
			return nil
		}
		return err
	})
}

// remove waits until the round's objects are removed. A network stays in use until other hosts have withdrawn their endpoints.
func (c *churn) remove() error {
	for _, removal := range slices.Backward(c.removals) {
		if err := testhost.Await(soakPatience, "a removal", removal); err != nil {
			return err
		}
	}
	return nil
}
