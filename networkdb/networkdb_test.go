package networkdb_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/docker/libnetwork/diagnostic"
	"github.com/docker/libnetwork/networkdb"
)

func check(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		panic(err)
	}
}

func startNode(name string, port int) *networkdb.NetworkDB {
	config := networkdb.DefaultConfig()
	config.NodeID, config.BindAddr, config.BindPort = name, "127.0.0.1", port
	db, err := networkdb.New(config)
	check(err)
	return db
}

func ExampleNew() {
	a, b := startNode("a", 17951), startNode("b", 17952)
	defer a.Close()
	nodes, stopNodes := a.Watch(networkdb.NodeTable, "", "")
	defer stopNodes()
	routes, stopRoutes := a.Watch("routes", "", "")
	defer stopRoutes()

	check(b.Join([]string{"127.0.0.1:17951"}), a.JoinNetwork("net"), b.JoinNetwork("net"))
	fmt.Printf("joined: %s\n", (<-nodes.C).(networkdb.CreateEvent).Value)
	check(a.CreateEntry("routes", "net", "own", nil), b.CreateEntry("routes", "net", "remote", []byte("10.0.2.0/24")))
	key := (<-routes.C).(networkdb.CreateEvent).Key
	fmt.Printf("%s: %s\n", key, a.GetTableByNetwork("routes", "net")[key].Value)
	b.Close()
	fmt.Println("left:", (<-nodes.C).(networkdb.DeleteEvent).Owner, "with", (<-routes.C).(networkdb.DeleteEvent).Key)
	// Output:
	// joined: {"Addr":"127.0.0.1"}
	// remote: 10.0.2.0/24
	// left: b with remote
}

func get(url string) string {
	response, err := http.Get(url)
	check(err)
	body, err := io.ReadAll(response.Body)
	check(err, response.Body.Close())
	return strings.TrimSpace(string(body))
}

// Inspect and change a running database over HTTP.
func Example_diagnostic() {
	db := startNode("a", 17953)
	defer db.Close()
	server := diagnostic.New()
	server.Init()
	server.RegisterHandler(db, networkdb.NetDbPaths2Func)
	server.EnableDiagnostic("127.0.0.1", 17954)
	defer server.DisableDiagnostic()

	fmt.Println(get("http://127.0.0.1:17954/joinnetwork?nid=net"))
	fmt.Println(get("http://127.0.0.1:17954/createentry?nid=net&tname=hosts&key=web&value=up&unsafe"))
	fmt.Println(get("http://127.0.0.1:17954/gettable?nid=net&tname=hosts&json"))
	// Output:
	// OK
	// OK
	// {"message":"OK","details":{"size":1,"entries":[{"key":"web","value":"dXA=","owner":"a"}]}}
}

func TestDiagnosticHandlers(t *testing.T) {
	db := startNode("a", 17955)
	defer db.Close()
	server := diagnostic.New()
	server.Init()
	server.RegisterHandler(db, networkdb.NetDbPaths2Func)
	listening := httptest.NewServer(server)
	defer listening.Close()
	const entry = "entry?nid=n&tname=t&key=k"
	for _, step := range [][2]string{
		{"help", "/gettable"}, {"stackdump", "goroutine"}, {"other", "unknown path"}, {"joinnetwork", "Usage: /joinnetwork?nid="},
		{"joinnetwork?nid=n", "OK"}, {"networkpeers?nid=n", "0) a -> 127.0.0.1"}, {"clusterpeers?json=pretty", `"size": 1`},
		{"create" + entry + "&value=!", "FAIL"}, {"create" + entry + "&value=", "OK"}, {"update" + entry + "&value=dXA=", "OK"},
		{"get" + entry + "&unsafe", "v:`up`"}, {"networkstats?nid=n", "entries: 1,"}, {"delete" + entry, "OK"}, {"get" + entry, "FAIL"},
		{"leavenetwork?nid=n", "OK"}, {"networkstats?nid=n", "FAIL"},
	} {
		if got := get(listening.URL + "/" + step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
	for host, header := range map[string]http.Header{"example.org": {}, "localhost": {"Sec-Fetch-Site": {"cross-site"}}, "127.0.0.1": {"Origin": {"null"}}} {
		request, response := httptest.NewRequest("GET", "/ready", nil), httptest.NewRecorder()
		request.Host, request.Header = host, header
		server.ServeHTTP(response, request)
		if response.Code != http.StatusForbidden {
			t.Errorf("%s %v: status %d", host, header, response.Code)
		}
	}
}

func TestCloseEndsWatches(t *testing.T) {
	db, err := networkdb.NewLegacy(&networkdb.LegacyConfig{BindAddr: "127.0.0.1", BindPort: 17956})
	check(err)
	watch, cancel := db.Watch("", "", "")
	defer cancel()
	db.Close()
	select {
	case <-watch.Done():
	default:
		t.Error("the watch is still open")
	}
}
