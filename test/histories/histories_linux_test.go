package histories

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var keepDir = flag.String("logs", "", "a directory outside /run and /var/lib for each seed's steps and whole logs")

// logTail is how many lines of each host's log a failure prints.
const logTail = 60

func TestMain(m *testing.M) { kerneltest.Main(m) }

func TestHistories(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	programs := binaries.Dir(t)
	// Start all histories at once. Each waits for its share of the limit on hosts, which takes the place of t.Parallel's
	// limit.
	const seeds = 40
	kerneltest.PlayStoriesAtOnce(t, seeds, kerneltest.FirstSeeds(seeds), func(t *testing.T, seed uint64) {
		h := generate(seed)
		testhost.Reserve(t, h.hosts)
		l := newLab(t, seed, programs, h.hosts)
		l.open(h)
		for _, s := range h.steps {
			l.play(s)
		}
		if l.heal() {
			l.judge()
			l.judgeContainers()
		} else {
			t.Log("the history has destroyed all data")
		}
		t.Logf("%d steps and %d changes in %.0f s", len(h.steps), len(l.model.changes), time.Since(l.began).Seconds())
	})
}

// lab holds the hosts of one history, which have their own LAN. Only the test's goroutine changes it.
type lab struct {
	t             *testing.T
	seed          uint64
	programs, dir string
	router        *testhost.Machine
	hosts         []*host
	model         *model
	// markers is the number of markers that have been given out.
	markers int
	// backups has the file of each backup that succeeded, by its number.
	backups  map[int]string
	restored bool
	began    time.Time
	journal  strings.Builder
	// chosenSide has the hosts that the operator has brought together while healing the cluster.
	chosenSide []*host
}

func newLab(t *testing.T, seed uint64, programs string, hosts int) *lab {
	l := &lab{t: t, seed: seed, programs: programs, model: newModel(hosts), backups: make(map[int]string), began: time.Now()}
	var err error
	l.dir, err = os.MkdirTemp("/run", "lab")
	l.must(err)
	l.router, err = testhost.Boot(`sysctl -qe net.bridge.bridge-nf-call-iptables=0 net.ipv4.ip_forward=0
		ip link add lan up address 02:00:00:00:00:fe type bridge; ip addr add ` + testhost.Router + "/24 dev lan")
	l.must(err)
	for i := range hosts {
		l.hosts = append(l.hosts, &host{lab: l, number: i + 1, images: make(map[int]image)})
	}
	t.Cleanup(func() {
		for _, h := range l.hosts {
			if err := h.powerOff(); err != nil {
				t.Error(err)
			}
		}
		l.report()
		l.must(errors.Join(l.router.PowerOff(), os.RemoveAll(l.dir)))
	})
	return l
}

func (l *lab) host(number int) *host { return l.hosts[number-1] }

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// note adds a line to the journal, with a timestamp in the same format as the hosts' logs.
func (l *lab) note(format string, arguments ...any) {
	fmt.Fprintf(&l.journal, "%s %s\n", time.Now().Format("15:04:05.0"), fmt.Sprintf(format, arguments...))
}

// report prints the steps and the logs of a failed history, and keeps those of any history if asked.
func (l *lab) report() {
	files := map[string]string{"steps": l.journal.String()}
	text := "steps:\n" + l.journal.String()
	for _, h := range l.hosts {
		log, _ := os.ReadFile(h.log()) // a host that never booted has none
		files[h.String()+".log"] = string(log)
		lines := strings.SplitAfter(string(log), "\n")
		text += fmt.Sprintf("--- the log of %s\n%s", h, strings.Join(lines[max(0, len(lines)-logTail):], ""))
	}
	if l.t.Failed() {
		l.t.Logf("%srepeat: sudo LIBNETWORK_LONG=1 LIBNETWORK_SEEDS=%d go test ./test/histories -args -logs DIRECTORY", text, l.seed)
	}
	if *keepDir == "" {
		return
	}
	dir := filepath.Join(*keepDir, fmt.Sprint("seed", l.seed))
	err := os.MkdirAll(dir, 0o755)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	if err != nil {
		l.t.Error(err)
	}
}
