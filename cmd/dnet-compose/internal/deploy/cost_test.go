package deploy

import (
	"encoding/gob"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// fakeCost counts what the last command has asked of the hosts.
type fakeCost struct {
	// requests counts the requests to Docker, fullLists those for all containers, and inspections those for one.
	requests, fullLists, inspections int
	// foreign counts the containers and images of other projects in Docker's answers.
	foreign int
	// fileBytes is the size of the questions and answers about mounted files.
	fileBytes int
}

// Write implements io.Writer.
func (c *fakeCost) Write(data []byte) (int, error) {
	c.fileBytes += len(data)

	return len(data), nil
}

// countFileBytes adds the size that values have between the command and a remote agent.
func (a *fakeAgent) countFileBytes(values ...any) {
	if a.host == a.site.localHost() {
		return
	}

	a.site.costMu.Lock()
	defer a.site.costMu.Unlock()

	for _, value := range values {
		a.site.must(gob.NewEncoder(&a.site.cost).Encode(value))
	}
}

// measure runs a command, and returns its cost.
func (s *fakeSite) measure(line string, texts ...string) fakeCost {
	s.t.Helper()

	s.cost = fakeCost{}
	s.succeeds(line, texts...)

	return s.cost
}

const foreignPrefix = "foreign"

// addForeign gives each host images and stopped containers that belong to no project.
func (s *fakeSite) addForeign(count int) {
	for _, h := range s.hosts {
		for i := range count {
			name := fmt.Sprint(foreignPrefix, i)
			h.buildImage(name, name)

			container := survey.Container{ID: h.name + name, Names: []string{"/" + name}, Image: name, State: "exited"}
			h.containers = append(h.containers, &fakeContainer{Container: container})
		}
	}
}

// placeOnMany gives a service to a number of hosts, and returns the lines of compose.hosts for that.
func (s *fakeSite) placeOnMany(hosts int, services string) string {
	var lines []string
	for i := range hosts {
		name := fmt.Sprint("host", i+1)
		lines = append(lines, name+" "+services)
		if s.host(name) == nil {
			s.addHost(name)
		}
	}

	return strings.Join(lines, ";")
}

func TestOtherProjectsCostOneListOfContainers(t *testing.T) {
	const hosts = 3
	listsOfAll := map[string]int{"up": hosts, "rollback": hosts, "ps": 0}

	requests := map[int]map[string]int{}
	for _, others := range []int{2, 200} {
		withSite(t, func(s *fakeSite) {
			s.place(checkedWeb, threeReplicas+allAtOnce)
			s.releaseImages("1", "2", "3")
			s.addForeign(others)
			s.Image("host1", "app", "4")

			requests[others] = map[string]int{}
			for _, command := range []string{"up", "ps", "rollback"} {
				cost := s.measure(command)
				requests[others][command] = cost.requests

				if want := listsOfAll[command] * others; cost.foreign != want {
					t.Errorf("beside %d others, %s reads %d of their containers and images, want %d", others, command, cost.foreign, want)
				}
			}
		})
	}

	if !maps.Equal(requests[2], requests[200]) {
		t.Errorf("the requests are %v beside 2 others, and %v beside 200", requests[2], requests[200])
	}
}

func TestLargeMissingLayerIsSearchedAmongAllImages(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, replicas)
		s.releaseImages("1")

		s.host("host2").buildImage("toolchain", "2")
		s.Image("host1", "app", "2")
		s.host("host1").findImage("app").Size = 300e6
		s.host("host2").images.received = nil

		s.succeeds("up")
		if received := s.host("host2").images.received; len(received) > 0 {
			t.Errorf("host2 has received the layers %q, which it had in another image", received)
		}
	})
}

func TestRollbackSurveysOnce(t *testing.T) {
	requestsPerHost := map[int]int{}

	for _, hosts := range []int{3, 9} {
		withSite(t, func(s *fakeSite) {
			s.useLaptop("alice")
			s.place(checkedWeb, s.placeOnMany(hosts, "web")+allAtOnce)
			s.releaseImages("1", "2")

			began := time.Now()
			cost := s.measure("rollback")
			requestsPerHost[hosts] = cost.requests / hosts

			if cost.fullLists != hosts || strings.Contains(s.listServing("web"), "2") {
				t.Errorf("%d hosts were surveyed %d times, and serve %s", hosts, cost.fullLists, s.listServing("web"))
			}
			s.took(began, time.Second, health.MinReadyTime) // the health check takes a second
		})
	}

	if requestsPerHost[9] > requestsPerHost[3] {
		t.Errorf("the requests to each host grow with the hosts: %v", requestsPerHost)
	}
}

func TestIdleStepsAreCheckedAtOnce(t *testing.T) {
	const file = "services: {web: {image: app, " + checked + "}, " +
		"proxy: {image: db, volumes: ['./secret:/secret:ro'], depends_on: {web: {condition: service_healthy}}}}"

	measure := func(hosts int) (result string) {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "db", "db")
			s.Write("host1", "secret", "1")
			s.place(file, s.placeOnMany(hosts, "web proxy")+allAtOnce)
			s.releaseImages("1")

			// In virtual time, a request that may change something takes 10 ms, and only requests in sequence add up.
			began := time.Now()
			s.succeeds("up", "changed: none")
			unchanged := time.Since(began)

			s.Image("host1", "app", "2")
			cost := s.measure("up", "step 1 of 1\n")
			result = fmt.Sprintf("%s without a change, and %d inspections for each host in a release", unchanged, cost.inspections/hosts)
		})
		return result
	}

	if few, many := measure(3), measure(20); few != many {
		t.Errorf("3 hosts take %s; 20 hosts take %s", few, many)
	}
}

func TestContainerThatStopsDuringARolloutIsStarted(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "db", "db")
		s.place("services: {web: {image: app, "+checked+"}, proxy: {image: db, depends_on: [web]}}", s.placeOnMany(3, "web proxy")+allAtOnce)
		s.releaseImages("1")

		s.Image("host1", "app", "2")
		s.after(time.Second, func() {
			for _, c := range s.host("host2").containers {
				if c.service() == "proxy" {
					s.host("host2").stop(c)
				}
			}
		})
		s.succeeds("up", "host2: up proxy")
	})
}

// writeManyFiles fills the directory static of the current laptop's checkout. Each tenth file is in a directory of its own.
func (s *fakeSite) writeManyFiles(count int) {
	s.must(os.RemoveAll(filepath.Join(s.laptop.root, s.laptop.directory)))

	for i := range count {
		s.writeInCheckout(fmt.Sprintf("static/%d/%d", i/10, i), fmt.Sprint("file ", i), 0o644)
	}
}

func TestUnchangedFilesCostTheSameAtAnyNumber(t *testing.T) {
	const few, many = 20, 1000

	measure := func(files int) map[string]int {
		costs := map[string]int{}
		withSite(t, func(s *fakeSite) {
			s.useLaptop("alice")
			s.writeManyFiles(files)
			s.place("services: {web: {image: app, volumes: ['./static:/static:ro']}}", replicas)
			s.releaseImages("1")

			costs["up"] = s.measure("up", "changed: none").fileBytes
			costs["ps"] = s.measure("ps").fileBytes

			s.useLaptop("runner")
			s.writeManyFiles(files)
			costs["a fresh clone"] = s.measure("up", "changed: none").fileBytes

			// The hosts must have recorded that this clone has had the file, or they would refuse to replace it.
			s.writeInCheckout("static/0/1", "changed", 0o644)
			costs["one changed file"] = s.measure("up --yes", "/static/0/1").fileBytes
			costs["rollback"] = s.measure("rollback").fileBytes
		})
		return costs
	}

	// The tree of many files has more buckets, and a changed file costs the descriptions in its bucket.
	base := measure(few)
	for command, cost := range measure(many) {
		limit := base[command] * 3 / 2
		if command == "one changed file" {
			limit = base[command] * 4
		}
		if cost > limit {
			t.Errorf("%s: %d bytes with %d files, and %d with %d", command, base[command], few, cost, many)
		}
	}
}

func TestUploadsRunAtOnce(t *testing.T) {
	measure := func(hosts int) (took time.Duration) {
		withSite(t, func(s *fakeSite) {
			s.useLaptop("alice")
			s.writeManyFiles(1)
			s.place("services: {web: {image: app, volumes: ['./static:/static:ro']}}", s.placeOnMany(hosts, "web"))
			s.releaseImages("1")

			s.useLaptop("runner")
			s.writeManyFiles(1)
			s.stagedAt = nil
			s.succeeds("up")

			if len(s.stagedAt) != hosts {
				t.Fatalf("%d of %d hosts have got an upload", len(s.stagedAt), hosts)
			}
			took = s.stagedAt[hosts-1].Sub(s.stagedAt[0])
		})
		return took
	}

	if took := measure(6); took > 0 {
		t.Errorf("the last upload ends %s after the first", took)
	}
}
