package dropin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// machine is what a host has of the project "shop".
type machine struct {
	hasHostsFile, isUser, isWorker, isOutside bool
	network                                   string
	notices                                   []versions.Notice
	record                                    *versions.Record
	dockerErr, recordErr                      error
}

func (m machine) sources() sources {
	return sources{
		isRoot: !m.isUser,
		askDaemon: func(_ context.Context, name string) clusterFacts {
			cluster := describeCluster(httpapi.Host{ID: "a", Worker: m.isWorker}, []httpapi.Network{{Name: m.network, Type: "overlay"}}, name)
			cluster.isOutside = m.isOutside
			return cluster
		},
		readNotices: func(context.Context, string) ([]versions.Notice, error) { return m.notices, m.dockerErr },
		readRecord:  func(context.Context, string) (*versions.Record, error) { return m.record, m.recordErr },
	}
}

func TestWhoRunsUpOnAHost(t *testing.T) {
	here := t.TempDir()
	file := filepath.Join(here, "compose.yaml")
	check(t, os.WriteFile(file, []byte("name: shop"), 0o600))

	dataOnB := []versions.Notice{{Directory: here, DataHosts: []string{"b"}}}
	running := []versions.Notice{{Directory: "/other", HasContainers: true}}
	recorded := func(directory, dataHost string, hasNotices bool) *versions.Record {
		return &versions.Record{
			Outline:    &versions.Outline{Directory: directory},
			Data:       versions.Copies{{HostID: dataHost, Host: dataHost, State: versions.Live}},
			HasNotices: hasNotices,
		}
	}
	failure := errors.New("no answer")

	for name, test := range map[string]struct {
		machine
		// want is "dnet", "docker", or a part of the refusal.
		want string
	}{
		"never deployed":                  {machine{hasHostsFile: true, network: "shopping_default"}, "docker"},
		"another login after down":        {machine{hasHostsFile: true, isUser: true, notices: dataOnB}, "dnet"},
		"without compose.hosts":           {machine{isUser: true, notices: dataOnB}, "has no compose.hosts, but project shop has its data on b"},
		"another directory":               {machine{hasHostsFile: true, notices: running}, "still has containers"},
		"the remedy is printed":           {machine{notices: running}, versions.ForgetCommand("shop")},
		"all data is here after down":     {machine{hasHostsFile: true, record: recorded(here, "a", true)}, "dnet"},
		"back on plain Compose":           {machine{record: recorded(here, "a", true)}, "docker"},
		"removed by another login":        {machine{hasHostsFile: true, record: recorded("/other", "b", true)}, "docker"},
		"deployed by 0.9.0":               {machine{record: recorded(here, "b", false)}, "has its data on b"},
		"by 0.9.0, for a user":            {machine{isUser: true, network: "shop_default", record: recorded(here, "b", false)}, "has its data on b"},
		"by 0.9.0, with the data here":    {machine{record: recorded("/other", "a", false)}, "docker"},
		"deployed by 0.8.0":               {machine{hasHostsFile: true, record: versions.NewRecord()}, "does not name its directory"},
		"deployed on other hosts":         {machine{hasHostsFile: true, network: "shop_default"}, "the cluster has the project"},
		"a worker":                        {machine{hasHostsFile: true, isWorker: true}, "this host is a worker"},
		"another project on a worker":     {machine{isWorker: true}, "docker"},
		"an unreadable record":            {machine{hasHostsFile: true, recordErr: failure}, "no answer"},
		"Docker does not answer":          {machine{hasHostsFile: true, dockerErr: failure}, "ask Docker"},
		"a machine outside of a cluster":  {machine{hasHostsFile: true, isOutside: true, recordErr: failure}, "docker"},
		"a host that has left, with data": {machine{isOutside: true, notices: dataOnB}, "has its data on b"},
	} {
		hostsFile := filepath.Join(here, project.FileName)
		check(t, os.RemoveAll(hostsFile))
		if test.hasHostsFile {
			check(t, os.WriteFile(hostsFile, []byte("a\nb db\n"), 0o600))
		}

		line := parseCommandLine([]string{"compose", "--file", file, "up"}, true)
		v := decide(line.verb, gatherFacts(t.Context(), line, session{}, test.sources()))

		got := map[bool]string{true: "dnet", false: "docker"}[v.toDnet]
		isRefusal := test.want != "dnet" && test.want != "docker"
		if isRefusal != (v.refusal != "") || (isRefusal && !strings.Contains(v.refusal, test.want)) || (!isRefusal && got != test.want) {
			t.Errorf("%s: got %+v, want %s", name, v, test.want)
		}
	}
}

// Root reads the record without sudo, so it must not skip that as another user may.
func TestOnlyRootAlwaysReadsTheRecord(t *testing.T) {
	t.Chdir(t.TempDir())

	from := localSources()
	fake := machine{record: &versions.Record{Outline: &versions.Outline{Directory: "/srv/shop"}}}.sources()
	from.askDaemon = fake.askDaemon
	from.readNotices = fake.readNotices
	from.readRecord = fake.readRecord

	found := gatherFacts(t.Context(), parseCommandLine(strings.Fields("compose -p shop down"), true), session{}, from)
	if hasRead := len(found.deployedFrom) > 0; hasRead != (os.Geteuid() == 0) {
		t.Errorf("user %d has found %+v", os.Geteuid(), found)
	}
}

func TestNoticesAreReadFromDocker(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	serve(t, socket, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/networks" || r.FormValue("filters") != `{"label":["dnet.notice.project=shop"]}` {
			http.Error(w, "[]", http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprint(w, `[{"Labels": {"dnet.notice.data-hosts": "b c"}}]`)
	})

	if notices, err := readNoticesAt(t.Context(), socket, "shop"); err != nil || describeUse(notices) != "has its data on b, c" {
		t.Errorf("got %+v, %v", notices, err)
	}
	if notices, err := readNoticesAt(t.Context(), socket, "other"); err == nil {
		t.Errorf("an error counts as %+v", notices)
	}
}

func TestProjectWithoutFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	inUse := machine{notices: []versions.Notice{{Directory: "/srv/shop", HasContainers: true}}}

	for line, toDnet := range map[string]bool{"compose -p shop down": true, "compose -p shop ps": true, "compose down": false} {
		parsed := parseCommandLine(strings.Fields(line), true)
		if v := decide(parsed.verb, gatherFacts(t.Context(), parsed, session{}, inUse.sources())); v.toDnet != toDnet {
			t.Errorf("%s: got %+v", line, v)
		}
	}
}

func TestDaemonIsAsked(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	t.Setenv("DNET_HOST", "unix://"+socket)

	var isMember atomic.Bool
	serve(t, socket, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(r.URL.Path, "/networks") {
			_ = json.NewEncoder(w).Encode([]httpapi.Network{{Name: "shop_default", Type: "overlay"}})
			return
		}
		_ = json.NewEncoder(w).Encode([]httpapi.Host{{ID: "w", Self: isMember.Load(), Worker: true}, {ID: "a"}})
	})

	if got := askDaemon(t.Context(), "shop"); !got.isOutside {
		t.Errorf("outside of a cluster: %+v", got)
	}

	isMember.Store(true)
	if got := askDaemon(t.Context(), "shop"); got.isOutside || got.hostID != "w" || !got.hasNetwork || got.doubt == "" {
		t.Errorf("on a worker: %+v", got)
	}
}

// Another host's daemon would answer for that host's containers and data.
func TestOnlyTheLocalDaemonIsAsked(t *testing.T) {
	usual, err := client.New("")
	check(t, err)

	for variable, want := range map[string]string{
		"unix:///run/other.sock": "unix:///run/other.sock",
		"tcp://192.0.2.1:2385":   usual.Address(),
		"no address://":          usual.Address(),
	} {
		t.Setenv("DNET_HOST", variable)
		if daemon, err := newLocalClient(); err != nil || daemon.Address() != want {
			t.Errorf("with DNET_HOST=%s: got %v, want the address %s", variable, err, want)
		}
	}
}

// storedBlobs is a state directory, by the name of the blob.
type storedBlobs struct {
	agent.Blobs
	texts map[string]string
}

func (b storedBlobs) ReadBlob(_ context.Context, _, name string) ([]byte, error) {
	return []byte(b.texts[name]), nil
}

func TestRecordIsRead(t *testing.T) {
	part, err := versions.NewRecord().Part(nil)
	check(t, err)

	// want says whether there is a record, and whether there is an error.
	for want, texts := range map[string]map[string]string{
		"false false": nil,
		"true false":  {versions.PartBlob: string(part), versions.FirstRecordBlob: "damaged"},
		"false true":  {versions.FirstRecordBlob: "damaged"},
	} {
		record, err := readRecordFrom(t.Context(), storedBlobs{texts: texts}, "shop")
		if got := fmt.Sprint(record != nil, err != nil); got != want {
			t.Errorf("%v: got %+v, %v", texts, record, err)
		}
	}
}

// serve answers HTTP requests on a Unix socket until the test ends.
func serve(t *testing.T, socket string, handler http.HandlerFunc) {
	listener, err := net.Listen("unix", socket)
	check(t, err)

	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
}
