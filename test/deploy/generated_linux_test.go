package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

// site implements story.Site with real hosts.
type site struct {
	project
	// observed has the time of each host's last observation.
	observed map[string]time.Time
	// recorded has each host's events during the commands since then. Docker may have forgotten the early ones by now.
	recorded map[string]history
}

// newSite returns three new hosts that can lose any one of them.
func newSite(t *testing.T) *site {
	s := &site{project{newFleet(t, 3), t, story.Name}, map[string]time.Time{}, map[string]history{}}
	for _, h := range s.fleet {
		s.observed[h.Name] = time.Now()
	}
	s.fleet[0].Await(t, `test "$(dnet cluster ls --format json | grep -c '"etcd": *"running"')" = 3`)

	return s
}

func (s *site) host(name string) *host { return s.fleet[name[len(name)-1]-'1'] }

func (s *site) directory(host string) string {
	return filepath.Join(s.host(host).Dir, "my projects", story.Name)
}

func (s *site) Write(host, name, content string) {
	replaceFile(s.t, s.host(host), filepath.Join(story.Name, name), content)
}

// replaceFile writes a new file below a machine's directory of projects, or deletes the file if content is empty.
func replaceFile(t testing.TB, h *host, path, content string) {
	path = filepath.Join("my projects", path)

	check(t, os.RemoveAll(filepath.Join(h.Dir, path)))
	if content != "" {
		check(t, h.Write(path, content))
	}
}

func (s *site) Image(host, tag, content string) { image(s.t, s.host(host), tag, content) }

func (s *site) Power(host string, on bool) {
	h := s.host(host)
	if !on {
		check(s.t, h.PowerOff())
		s.fleet[0].Await(s.t, "dnet cluster wait") // the others may have to elect a leader
		return
	}
	check(s.t, errors.Join(h.PowerOn(), h.AwaitDocker()))
	h.Await(s.t, `dnet cluster wait && test -z "$(docker ps --quiet --filter health=starting --filter status=running)"`)
}

func (s *site) Up(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.project, "up", fault, flags)
}

func (s *site) RollBack(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.project, "rollback", fault, flags)
}

// runWithFault runs a verb of dnet compose in a checkout. To simulate a failed request, it cuts the SSH connections.
func (s *site) runWithFault(checkout project, verb string, fault story.Fault, flags []string) (string, bool) {
	const usualSeconds = 8
	up := "dnet compose -p " + story.Name + " " + verb + " " + strings.Join(flags, " ")
	delay := fmt.Sprintf("%.2f", 0.3+fault.After*usualSeconds)
	script := map[story.FaultKind]string{
		"":              up,
		story.Interrupt: "timeout --preserve-status --signal INT " + delay + " " + up,
		story.Kill:      "timeout --signal KILL " + delay + " " + up,
		story.Fail:      up + " & timeout " + delay + " tail --pid $! -f /dev/null || pkill --parent $! --exact ssh || true; wait $!",
	}[fault.Kind]
	defer s.recordEvents()()

	out, err := checkout.try(script)
	if fault.Kind != "" { // Docker finishes the requests that it has got
		for _, h := range s.fleet {
			if h.Machine != nil {
				h.Await(s.t, `! pgrep -f '[d]net compose|[c]ompose agent' >/dev/null && a=$(docker ps --all --format '{{.ID}} {{.State}}') && sleep 0.5 && test "$a" = "$(docker ps --all --format '{{.ID}} {{.State}}')"`)
			}
		}
	}
	return out, err == nil
}

// recordEvents adds the events of the running hosts to s.recorded, until the returned function is called.
func (s *site) recordEvents() (finish func()) {
	recorders := map[string]func() history{}
	for _, h := range s.fleet {
		if h.Machine != nil {
			recorders[h.Name] = side{project: project{fleet{h}, s.t, story.Name}}.record()
		}
	}

	return func() {
		for name, finishHost := range recorders {
			s.recorded[name] = append(s.recorded[name], finishHost()...)
		}
	}
}

// addRecorded completes a host's events with the recorded starts and stops, and forgets those.
func (s *site) addRecorded(name string, events []story.Event) []story.Event {
	for _, e := range s.recorded[name] {
		found := story.Event{ID: e.Actor.ID, Service: e.Actor.Attributes[serviceLabel], Time: time.Unix(0, e.TimeNano), Start: e.Action == "start"}
		if (found.Start || e.Action == "die") && !slices.Contains(events, found) {
			events = append(events, found)
		}
	}
	delete(s.recorded, name)

	slices.SortStableFunc(events, func(a, b story.Event) int { return a.Time.Compare(b.Time) })

	return events
}

// observeScript prints a line for each container and event. It reads containers' files through /proc, which is cheaper than
// docker exec.
const observeScript = `
for id in $(docker ps --all --quiet --no-trunc | sort); do
	docker inspect --format '{{.State.Pid}} {{.Name}} {{index .Config.Labels "com.docker.compose.service"}} {{.State.StartedAt}} ={{range .Mounts}}{{if eq .Destination "/scratch"}}{{.Name}}{{end}}{{end}}' $id | {
		read -r pid name service started scratch
		echo container $id ${name#/} $service $scratch $(test $pid = 0 || echo $started $(tr '\0' '\n' </proc/$pid/environ | sed -n s/^VERSION=//p) $(cat /proc/$pid/root/version) $(cat /proc/$pid/root/secret 2>/dev/null))
	}
done
docker events --since %s --until %s --filter label=com.docker.compose.project=` + story.Name + ` --filter event=start --filter event=die --format 'event {{.Actor.ID}} {{index .Actor.Attributes "com.docker.compose.service"}} {{.TimeNano}} {{.Action}}'`

func (s *site) Observe(name string) story.Host {
	h, now := s.host(name), time.Now()
	out := story.Host{Volumes: map[string]string{}}
	for line := range strings.Lines(h.Run(s.t, fmt.Sprintf(observeScript, s.observed[name].Format(time.RFC3339Nano), now.Format(time.RFC3339Nano)))) {
		f := append(strings.Fields(line), "", "", "", "")
		if f[0] == "container" {
			c := story.Container{ID: f[1], Name: f[2], Service: f[3], Scratch: f[4][1:], Started: f[5], Version: f[6], Image: f[7], Secret: f[8]}
			if strings.HasPrefix(c.Name, story.DefaultName) {
				out.Neighbours = append(out.Neighbours, c)
			} else {
				out.Containers = append(out.Containers, c)
			}
			continue
		}
		nanoseconds, err := strconv.ParseInt(f[3], 10, 64)
		check(s.t, err)
		out.Events = append(out.Events, story.Event{ID: f[1], Service: f[2], Time: time.Unix(0, nanoseconds), Start: f[4] == "start"})
	}
	s.observed[name], out.Events = now, s.addRecorded(name, out.Events)
	volumes, _ := filepath.Glob(filepath.Join(h.Dir, "docker/volumes/*/_data")) // the pattern is valid
	for _, volume := range volumes {
		id, _ := os.ReadFile(filepath.Join(volume, "id")) // no container may have started yet
		out.Volumes[filepath.Base(filepath.Dir(volume))] = string(id)
	}
	out.Files = story.ReadFiles(s.directory(name))
	out.NeighbourFiles = story.ReadFiles(filepath.Join(h.Dir, "my projects", "staging"))
	return out
}
