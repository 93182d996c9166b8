package deploy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const serviceLabel = "com.docker.compose.service"

// side is one of the two copies of the oracle's project.
type side struct {
	project
	// checkout is where its files are, and where its commands run.
	checkout project
	command  string
	port     int
}

// outcome is the result of a script.
type outcome struct {
	status         int
	stdout, stderr string
}

func (s side) write(name, content string) {
	check(s.t, s.checkout.fleet[0].Write(filepath.Join("my projects", s.checkout.name, name), content))
}

func (s side) execute(script string) (outcome, error) {
	const frame = `NAME=%s COMPOSE=%q; compose() { $COMPOSE "$@"; }; set +e; (set -e; %s) </dev/null >stdout 2>stderr; echo $?`
	status, err := s.checkout.try(fmt.Sprintf(frame, s.name, s.command, script))
	if err != nil {
		return outcome{}, err
	}

	var result outcome
	for name, into := range map[string]*string{"stdout": &result.stdout, "stderr": &result.stderr} {
		text, err := os.ReadFile(filepath.Join(s.checkout.fleet[0].Dir, "my projects", s.checkout.name, name))
		if err != nil {
			return result, err
		}
		*into = string(text)
	}
	result.status, err = strconv.Atoi(status)
	return result, err
}

// lines returns the different lines of an output, without the side's name and port, and without the hosts of replicas.
func (s side) lines(output string) []string {
	output = strings.NewReplacer(s.name, "NAME", strconv.Itoa(s.port), "PORT", "@host1", "", "@host2", "").Replace(output)
	return slices.Compact(slices.Sorted(strings.Lines(output)))
}

func askDocker[T any](t testing.TB, h *host, path string) T {
	var answer T
	text, err := h.AskDocker(path)
	check(t, err)
	check(t, json.Unmarshal(text, &answer))
	return answer
}

func (s side) filter() string {
	return "filters=" + url.QueryEscape(`{"label":["com.docker.compose.project=`+s.name+`"]}`)
}

type listedContainer struct {
	ID, State, Status string
	Names             []string
	Labels            map[string]string
	Mounts            []struct{ Name string }
}

func (s side) containers(h *host) []listedContainer {
	return askDocker[[]listedContainer](s.t, h, "/containers/json?all=1&"+s.filter())
}

// isSettled reports whether no job is under way, and the servers are healthy or, if mayBeSick, unhealthy.
func (s side) isSettled(mayBeSick bool) bool {
	for _, h := range s.fleet {
		for _, c := range s.containers(h) {
			isBusy := c.Labels[serviceLabel] == "migrate" || strings.Contains(c.Status, "starting")
			recovers := !mayBeSick && strings.Contains(c.Status, "unhealthy") // as after a pause
			if c.State == "removing" || (c.State == "running" && (isBusy || recovers)) {
				return false
			}
		}
	}
	return true
}

type event struct {
	Action   string
	TimeNano int64
	Actor    struct {
		ID         string
		Attributes map[string]string
	}
}

// history is the events of a step on all hosts, which share one clock.
type history []event

// record collects the side's events, until the returned function is called. It polls, because Docker keeps only its
// last 256 events, and each health check adds three.
func (s side) record() (finish func() history) {
	stamp := func(at time.Time) string { return fmt.Sprintf("%d.%09d", at.Unix(), at.Nanosecond()) }
	since := stamp(time.Now())
	var events history // with repetitions
	collect := func() {
		for _, h := range s.fleet {
			text, err := h.AskDocker("/events?since=" + since + "&until=" + stamp(time.Now()) + "&" + s.filter())
			for line := range strings.Lines(string(text)) {
				var e event
				err = errors.Join(err, json.Unmarshal([]byte(line), &e))
				events = append(events, e)
			}
			if err != nil {
				s.t.Error(err)
			}
		}
	}

	finished := make(chan struct{})
	var poller sync.WaitGroup
	poller.Go(func() {
		for {
			select {
			case <-finished:
				collect()
				return
			case <-time.After(time.Second):
				collect()
			}
		}
	})
	return sync.OnceValue(func() history {
		close(finished)
		poller.Wait()
		return events
	})
}

// times returns when the containers of a service had an event.
func (h history) times(service, action string) []int64 {
	var times []int64
	for _, e := range h {
		if e.Action == action && e.Actor.Attributes[serviceLabel] == service {
			times = append(times, e.TimeNano)
		}
	}
	return times
}

// startedEarly reports whether a service started before any container of its dependency had met the condition.
func (h history) startedEarly(d dependency) bool {
	action := map[string]string{started: "start", healthy: "health_status: healthy", completed: "die"}[d.condition]
	met, starts := h.times(d.on, action), h.times(d.service, "start")
	return len(met) > 0 && len(starts) > 0 && slices.Min(starts) < slices.Min(met)
}

// stoppedLate reports whether a service still ran when its dependency got the stop signal.
func (h history) stoppedLate(d dependency) bool {
	signals, ends := h.times(d.on, "kill"), h.times(d.service, "die")
	return len(signals) > 0 && len(ends) > 0 && slices.Max(ends) > slices.Min(signals)
}

// describe returns the states of a service's containers, and whether a step has created or started them.
func (h history) describe(containers []listedContainer, service string) string {
	var states []string
	for _, c := range containers {
		if c.Labels[serviceLabel] != service {
			continue
		}
		state := c.State
		for _, action := range []string{"create", "start"} {
			if slices.ContainsFunc(h, func(e event) bool { return e.Actor.ID == c.ID && e.Action == action }) {
				state += "+" + action
			}
		}
		states = append(states, state)
	}
	slices.Sort(states)
	return strings.Join(states, " ")
}

// inventory returns everything that a command could stop or delete, in the words of a dry run. It leaves out the
// volumes in foreign.
func (s side) inventory(foreign []string) []string {
	type named struct{ Name, Network string }
	var items []string
	for _, h := range s.fleet {
		for _, c := range s.containers(h) {
			items = append(items, h.Name+": remove container "+c.Names[0][1:])
			if c.State == "running" {
				items = append(items, h.Name+": stop container "+c.Names[0][1:])
			}
		}
		for _, n := range askDocker[[]named](s.t, h, "/networks?"+s.filter()) {
			items = append(items, h.Name+": remove network "+n.Name)
		}
		for _, v := range askDocker[struct{ Volumes []named }](s.t, h, "/volumes").Volumes {
			if !slices.Contains(foreign, v.Name) {
				items = append(items, h.Name+": remove volume "+v.Name)
			}
		}
	}

	for kind, list := range map[string]string{"network": "network ls", "service": "service ls --balanced", "policy": "policy ls"} {
		for name := range strings.FieldsSeq(s.fleet[0].Run(s.t, "dnet "+list+" --format '{{.Name}}'")) {
			if kind != "network" {
				name += "." + s.name + "_default"
			}
			items = append(items, "cluster: remove "+kind+" "+name)
		}
	}
	return items
}

// volumes returns the names of the side's volumes on its first host.
func (s side) volumes() []string {
	names := []string{s.name + "_data"}
	for _, c := range s.containers(s.fleet[0]) {
		for _, mount := range c.Mounts {
			names = append(names, mount.Name)
		}
	}
	return names
}

var plannedLine = regexp.MustCompile(`(?m)^(\w+): would ((?:stop|remove) .*?)(?: on (host\d))?(, unless its container .*)?$`)

// dryRun returns what the dry run of a command announces for certain, and what as possible.
func (s side) dryRun(script string) (certain, possible []string) {
	output := s.checkout.run(strings.Replace(script, "compose", s.command+" --dry-run", 1))
	for _, match := range plannedLine.FindAllStringSubmatch(output, -1) {
		item := cmp.Or(match[3], match[1]) + ": " + match[2]
		service, isEmptied := strings.CutPrefix(match[2], "stop the last backend of service ")
		switch {
		case isEmptied:
			possible = append(possible, "cluster: remove service "+service+"."+s.name+"_default")
		case match[4] != "":
			possible = append(possible, item)
		default:
			certain = append(certain, item)
		}
	}
	return certain, possible
}
