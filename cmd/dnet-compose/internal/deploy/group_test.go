package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
	"github.com/docker/libnetwork/test/deploy/story"
)

const (
	threeReplicas = replicas + ";host3 web"
	allAtOnce     = ";service web: start-first parallelism=0"
	checkedWeb    = "services: {web: {image: app, restart: always, " + checked + "}}"
)

// cycledAnywhere is like cycled, but leaves out the hosts, whose order within a group is not fixed.
func (s *fakeSite) cycledAnywhere(want string) {
	s.t.Helper()

	for i, entry := range s.log {
		_, rest, _ := strings.Cut(entry, " ")
		s.log[i] = "a host " + rest
	}
	s.cycled("a host " + strings.ReplaceAll(want, "; ", "; a host "))
}

// listServing returns the images of each host's ready containers of a service. "|" separates the hosts.
func (s *fakeSite) listServing(service string) string {
	var hosts []string
	for _, h := range s.hosts {
		var contents []string
		for _, c := range h.containers {
			if state, _ := c.state(); c.service() == service && state.Health.Status == "healthy" {
				contents = append(contents, c.image)
			}
		}
		hosts = append(hosts, strings.Join(contents, " "))
	}

	return strings.Join(hosts, "|")
}

func TestParallelism(t *testing.T) {
	const (
		inFile = "services: {web: {image: app, deploy: {update_config: {order: start-first, parallelism: 2}}}}"
		inTurn = "stops web; starts web; stops web; starts web; stops web; starts web"
	)

	tests := []struct{ file, options, want, prints string }{
		{checkedWeb, allAtOnce, "starts web; starts web; starts web; stops web; stops web; stops web", "step 1 of 1\n"},
		{inFile, "", "starts web; starts web; stops web; stops web; starts web; stops web", "step 2 of 2\nhost3: up web\n"},
		{inFile, ";service web: parallelism=1", "starts web; stops web; starts web; stops web; starts web; stops web", "step 3 of 3"},
		{strings.Replace(inFile, "start-first", "stop-first", 1), "", inTurn, "outside Swarm: update_config.parallelism"},
		{checkedWeb, ";service web: parallelism=0", inTurn, "parallelism has no effect without start-first"},
	}

	for _, test := range tests {
		withSite(t, func(s *fakeSite) {
			s.place(test.file, threeReplicas+test.options)
			s.releaseImages("1")

			s.Image("host1", "app", "2")
			output := s.succeeds("up", test.prints)
			s.cycledAnywhere(test.want)
			if test.want != inTurn && strings.Contains(output, "warning") {
				s.t.Errorf("up warns:\n%s", output)
			}
		})
	}
}

func TestGroupFollowsItsDependenciesOnAllHosts(t *testing.T) {
	const file = "services: {api: {image: app}, web: {image: app, depends_on: [api]}, proxy: {image: app, depends_on: [web]}}"

	withSite(t, func(s *fakeSite) {
		s.place(file, "host1 api web proxy;host2 api web proxy"+allAtOnce)
		s.releaseImages("1")
		s.cycledAnywhere("starts api; starts api; starts web; starts web; starts proxy; starts proxy")
	})
}

func TestOneFailureRemovesAllNewContainersOfAGroup(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, replicas+";host3"+allAtOnce)
		s.releaseImages("1")

		s.place(checkedWeb, threeReplicas+allAtOnce)
		s.Image("host1", "app", "2")
		s.after(time.Second, func() {
			for _, c := range s.host("host2").containers {
				c.sick = c.image == "2"
			}
		})

		output := s.fails("up", "host2: container app-web-1 is unhealthy", "host1: the new container is removed")
		if got := s.listServing("web"); got != "1|1|1" || strings.Contains(output, "logs web") {
			s.t.Errorf("the hosts serve %s after:\n%s", got, output)
		}
	})
}

func TestFaultInAGroupLeavesEachHostServing(t *testing.T) {
	for _, fault := range []story.FaultKind{story.Kill, story.Fail, story.Interrupt} {
		for request, finished := 1, false; !finished && !t.Failed(); request += 2*requestStride() - 1 {
			withSite(t, func(s *fakeSite) {
				s.place(checkedWeb, threeReplicas+allAtOnce)
				s.releaseImages("1")

				s.Image("host1", "app", "2")
				s.fault = fault
				s.faultAt = request
				output, _ := s.run("up")
				finished = s.changes < request
				s.fault = ""
				advanceClock(fleet.MarkTime)

				got := s.listServing("web")
				isHalfDone := got != "1|1|1" && got != "2|2|2"
				if slices.Contains(strings.Split(got, "|"), "") || (fault == story.Interrupt && isHalfDone) {
					s.t.Errorf("after a fault (%s) at request %d, the hosts serve %s:\n%s", fault, request, got, output)
				}

				s.succeeds("up")
				if got := s.listServing("web"); got != "2|2|2" {
					s.t.Errorf("after a fault (%s) at request %d and another up, the hosts serve %s", fault, request, got)
				}
			})
		}
	}
}

func TestWaitsDoNotGrowWithTheHostsOfAGroup(t *testing.T) {
	const file = "services: {db: {image: db}, web: {image: app, depends_on: [db], " + checked + "}, " +
		"proxy: {image: db, depends_on: {web: {condition: service_healthy}}}}"

	// In virtual time, a request that changes something takes 10 ms, and only waits in sequence add up.
	measure := func(hosts int) (waits string) {
		withSite(t, func(s *fakeSite) {
			var lines []string
			for i := range hosts {
				name := fmt.Sprint("host", i+1)
				lines = append(lines, name+" web proxy")
				if s.host(name) == nil {
					s.addHost(name)
				}
			}
			s.Image("host1", "db", "db")
			s.place(file, strings.Join(lines, ";")+allAtOnce)
			s.releaseImages("1")

			s.clusterWaits = 0
			s.Image("host1", "app", "2")
			s.succeeds("up", "step 1 of 1\n")

			events := s.hosts[0].events
			firstStart := events[len(events)-2].Time
			waits = fmt.Sprintf("%d for the cluster, and %s", s.clusterWaits, time.Since(firstStart).Round(health.MinPollPause))
		})
		return waits
	}

	if few, many := measure(3), measure(30); few != many {
		t.Errorf("the waits on 3 hosts are %s, and on 30 hosts %s", few, many)
	}
}

func TestCrashAfterTheHealthCheckLeavesAnOldReplica(t *testing.T) {
	for _, lines := range []string{
		replicas, threeReplicas, replicas + allAtOnce, replicas + ";service web: start-first", "host1;service web: start-first",
	} {
		withSite(t, func(s *fakeSite) {
			s.place(checkedWeb, lines)
			s.releaseImages("1")

			s.Image("host1", "app", crashesWhenHealthy)
			for range 4 { // each attempt finds the crashing container at another point of its run
				output := s.fails("up", "log of "+crashesWhenHealthy)
				if got := s.listServing("web"); !strings.Contains(got, "1") {
					s.t.Fatalf("with %s, the hosts serve %s after:\n%s", lines, got, output)
				}
				advanceClock(700 * time.Millisecond)
			}
		})
	}

	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, replicas)
		s.releaseImages("1")

		s.Image("host1", "app", crashesWhenHealthy)
		began := time.Now()
		s.succeeds("up --wait=false")
		s.took(began, 0, health.MinReadyTime)
	})
}

func TestSignalDuringTheTrialKeepsTheLastOldReplica(t *testing.T) {
	for _, lines := range []string{replicas, "host1 web;host2"} {
		withSite(t, func(s *fakeSite) {
			s.place(checkedWeb, replicas)
			s.releaseImages("1")

			s.place(checkedWeb, lines)
			s.Image("host1", "app", "2")
			s.after(health.MinReadyTime, func() { s.signals.RequestStop(nil) })
			if output := s.fails("up"); s.listServing("web") != "2|1|" {
				s.t.Errorf("with %s, the hosts serve %s after:\n%s", lines, s.listServing("web"), output)
			}
		})
	}
}

func TestInstancesAreUpdatedInTurn(t *testing.T) {
	file := func(secondImage string) string {
		return "services: {db1: {image: 'app:latest', " + checked + ", " + pauses + "}, db2: {image: '" + secondImage + "', " + checked + "}}"
	}
	release := func(s *fakeSite, secondImage, content string) {
		s.Image("host1", "app", content)
		s.Image("host1", secondImage, content)
		s.place(file(secondImage), "host1 db1;host2 db2")
	}

	for _, content := range []string{story.Bad, crashesWhenHealthy} {
		withSite(t, func(s *fakeSite) {
			release(s, "app:standby", "1")
			s.succeeds("up")

			release(s, "app:standby", content)
			s.fails("up", "app-db1-1", "unchanged: host2")
			s.fails("up", "app-db1-1", "unchanged: host1, host2")
			s.succeeds("up --wait=false", "changed: host2")
		})
	}

	withSite(t, func(s *fakeSite) { // another program may have to be replaced before the first is healthy
		release(s, "other", "1")
		s.succeeds("up")

		release(s, "other", story.Bad)
		s.fails("up", "changed: host1, host2")
	})
}
