package httpserver_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// daemon is an interface with an engine on a machine of its own.
type daemon struct {
	engine  *engine.Engine
	handler *httpserver.Server
	host    string
	owners  *owners
}

// owners takes this process for who asks, and remembers whom to follow.
type owners struct{ followed map[string]httpserver.Owner }

func (o *owners) Owner(_ context.Context, pid int) (httpserver.Owner, error) {
	return httpserver.Owner{PID: cmp.Or(pid, os.Getpid()), Start: 7}, nil
}

func (o *owners) Follow(id string, owner httpserver.Owner) error {
	if o.followed == nil {
		return errors.New("nobody is followed")
	}
	o.followed[id] = owner
	return nil
}

func newDaemon(t testing.TB) *daemon {
	t.Helper()
	return newMember(t, nil)
}

// newMember is newDaemon on a host that shares a store with others, unless that is nil.
func newMember(t testing.TB, shared engine.Store) *daemon {
	t.Helper()
	kerneltest.RequireRoot(t)
	run, err := os.MkdirTemp("/run", "test")
	if err != nil {
		t.Fatal(err)
	}
	d := &daemon{host: kerneltest.NewNamespace(t), owners: &owners{followed: make(map[string]httpserver.Owner)}}
	config := engine.Config{HostNamespace: d.host, DataDir: t.TempDir(), ExecRoot: run, DefaultDriver: "bridge", Shared: shared}
	if shared != nil {
		config.SetAddress("192.0.2.1")
	}
	e, err := engine.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	d.engine = e
	t.Cleanup(func() {
		d.deleteSandboxes(t)
		d.engine.Close()
		if err := os.RemoveAll(run); err != nil {
			t.Error(err)
		}
	})
	d.handler = httpserver.New(httpserver.Options{
		Engine: e, Version: "1.2.3", Started: time.Now(),
		DefaultNetwork: "usual", Lifetimes: d.owners, Membership: membership{},
		CheckFirewall: func(context.Context) ([]httpapi.Finding, error) {
			return []httpapi.Finding{{Check: "cluster-ports", Level: httpapi.LevelOK}}, nil
		},
		Doctor: func(context.Context) ([]httpapi.Finding, error) {
			return []httpapi.Finding{{Check: "one", Level: httpapi.LevelOK, Message: "fine"}}, nil
		},
		Explain: func(_ context.Context, q httpapi.Question, _ func(context.Context, httpapi.Question) (httpapi.Explanation, error)) (httpapi.Explanation, error) {
			return httpapi.Explanation{From: q.From, To: q.To, Port: q.Port, Protocol: q.Protocol, Tried: map[bool]int{true: 1}[q.Connect != nil && *q.Connect], Steps: []httpapi.Step{}}, nil
		},
		Dump:    func(_ context.Context, to io.Writer) error { _, err := to.Write([]byte("bundle")); return err },
		State:   func() any { return map[string]any{"records": true} },
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "metric 1") }),
		Health:  func(context.Context) httpapi.Health { return httpapi.Health{Healthy: true} },
	})
	return d
}

// membership answers like a host that may begin a cluster, join one and leave it.
type membership struct{}

func (membership) Create(context.Context, httpapi.ClusterCreate) (httpapi.ClusterInvitation, error) {
	return httpapi.ClusterInvitation{Host: "192.0.2.1:2386", Token: "dnet-1-x", Expires: time.Now()}, nil
}

func (membership) Join(_ context.Context, r httpapi.ClusterJoin) (httpapi.ClusterJoined, error) {
	if r.Token != "dnet-1-x" {
		return httpapi.ClusterJoined{}, cnm.E("", cnm.Forbidden, errors.New("the token is not valid"))
	}
	return httpapi.ClusterJoined{Name: "first", Address: netip.MustParseAddr("192.0.2.2")}, nil
}

func (m membership) Invite(context.Context, time.Duration, bool) (httpapi.ClusterInvitation, error) {
	return m.Create(context.Background(), httpapi.ClusterCreate{})
}

func (membership) Recover(context.Context) (httpapi.ClusterRecovered, error) {
	return httpapi.ClusterRecovered{Dropped: []netip.Addr{netip.MustParseAddr("192.0.2.3")}}, nil
}

func (membership) DisconnectAndLeave(context.Context) (httpapi.ClusterLeft, error) {
	return httpapi.ClusterLeft{Warning: "disconnected"}, nil
}

func (membership) InspectBackup(_ context.Context, path string) (httpapi.ClusterBackup, error) {
	return httpapi.ClusterBackup{Cluster: path, Hosts: []httpapi.ClusterBackupHost{}, Networks: []httpapi.ClusterBackupNetwork{}}, nil
}

func (membership) OpenStream(context.Context, string, string) (net.Conn, error) {
	return nil, cnm.E("", cnm.NotFound, errors.New("no such host"))
}

func (membership) Revoke() error { return nil }

func (membership) Backup(_ context.Context, to io.Writer) error {
	_, err := to.Write([]byte("backup"))
	return err
}

func (membership) Expel(ctx context.Context, _ netip.Addr, remove func(context.Context) error) error {
	return remove(ctx)
}

func (membership) Members() []netip.Addr { return nil }

func (membership) MemberStates(context.Context) map[netip.Addr]string { return nil }

func (membership) Leave(_ context.Context, force bool) (httpapi.ClusterLeft, error) {
	if !force {
		return httpapi.ClusterLeft{}, cnm.E("", cnm.Forbidden, errors.New("use --force"))
	}
	return httpapi.ClusterLeft{Ended: true}, nil
}

func (d *daemon) deleteSandboxes(t testing.TB) {
	t.Helper()
	for _, sb := range d.engine.View().Sandboxes() {
		if err := d.engine.DeleteSandbox(context.Background(), sb); err != nil {
			t.Error(err)
		}
	}
}

// clear deletes all but the networks that stay and one more, and what cannot be deleted is an error.
func (d *daemon) clear(t testing.TB, but string) {
	t.Helper()
	d.deleteSandboxes(t)
	for _, ep := range d.engine.View().Endpoints() {
		if err := d.engine.DeleteEndpoint(context.Background(), ep, true); err != nil {
			t.Error(err)
		}
	}
	for _, n := range d.engine.View().Networks() {
		if n.Name == but || n.Driver == "host" || n.Driver == "null" {
			continue
		}
		if err := d.engine.DeleteNetwork(context.Background(), n); err != nil {
			t.Error(err)
		}
	}
}

// checkMachine reports what the machine holds otherwise than the records say.
func (d *daemon) checkMachine(t testing.TB) {
	t.Helper()
	kerneltest.WaitIdle(t, d.engine)
	if found, err := d.engine.Repair(context.Background(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("differs from the records: %v %v", found, err)
	}
}

// checkEmpty reports what is left.
func (d *daemon) checkEmpty(t testing.TB) {
	t.Helper()
	if left := countRecords(d); left != [3]int{} {
		t.Errorf("left: %d networks, %d endpoints, %d sandboxes", left[0], left[1], left[2])
	}
}

// countRecords counts networks, endpoints and sandboxes.
func countRecords(d *daemon) [3]int {
	v := d.engine.View()
	return [3]int{len(v.Networks()), len(v.Endpoints()), len(v.Sandboxes())}
}

// ask sends a request with headers of the form "Name: value".
func (d *daemon) ask(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	if body == "" {
		req.Body = http.NoBody
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		req.Header.Set(name, value)
	}
	recorder := httptest.NewRecorder()
	d.handler.ServeHTTP(recorder, req)
	return recorder
}

// validate holds a value to a schema of the document.
func validate(document map[string]any, schema any, value any) error {
	s, _ := schema.(map[string]any)
	if reference, ok := s["$ref"].(string); ok {
		all := document["components"].(map[string]any)["schemas"].(map[string]any)
		return validate(document, all[reference[strings.LastIndexByte(reference, '/')+1:]], value)
	}
	fits := true
	switch s["type"] {
	case "string":
		_, fits = value.(string)
	case "boolean":
		_, fits = value.(bool)
	case "integer":
		fits = withinBounds(s, value)
	case "number":
		_, fits = value.(json.Number)
	case "array":
		list, ok := value.([]any)
		fits = ok
		for _, item := range list {
			if err := validate(document, s["items"], item); err != nil {
				return err
			}
		}
	case "object":
		object, ok := value.(map[string]any)
		fits = ok
		properties, closed := s["properties"].(map[string]any)
		required, _ := s["required"].([]any)
		for _, name := range required {
			if _, there := object[name.(string)]; !there {
				return fmt.Errorf("field %q is missing", name)
			}
		}
		for name, field := range object {
			schema, known := properties[name]
			if closed && !known {
				return fmt.Errorf("field %q is not in the schema", name)
			}
			if !closed {
				schema = s["additionalProperties"]
			}
			if err := validate(document, schema, field); err != nil {
				return fmt.Errorf("field %q: %w", name, err)
			}
		}
	}
	if !fits {
		return fmt.Errorf("%v is not of type %v", value, s["type"])
	}
	return nil
}

// withinBounds reports whether a value is a whole number that the schema allows.
func withinBounds(schema map[string]any, value any) bool {
	text, ok := value.(json.Number)
	number, whole := new(big.Int).SetString(string(text), 10)
	if !ok || !whole || number.BitLen() > map[any]int{"int32": 31, "int64": 53, "uint64": 64}[schema["format"]] { // JavaScript has only 53 bits
		return false
	}
	minimum, from := schema["minimum"].(float64)
	maximum, to := schema["maximum"].(float64)
	return (!from || number.Cmp(big.NewInt(int64(minimum))) >= 0) && (!to || number.Cmp(big.NewInt(int64(maximum))) <= 0)
}

// checkAnswer holds an answer to what the document says of its operation.
func checkAnswer(document map[string]any, operation map[string]any, answer *httptest.ResponseRecorder) error {
	responses := operation["responses"].(map[string]any)
	response, listed := responses[fmt.Sprint(answer.Code)].(map[string]any)
	if !listed {
		if answer.Code < 400 {
			return fmt.Errorf("status %d is not in the document", answer.Code)
		}
		response = responses["default"].(map[string]any)
	}
	kinds, _ := response["content"].(map[string]any)
	kind, _, _ := strings.Cut(answer.Header().Get("Content-Type"), ";")
	if len(kinds) == 0 {
		if answer.Body.Len() > 0 {
			return fmt.Errorf("there is a body: %s", answer.Body)
		}
		return nil
	}
	content, known := kinds[kind].(map[string]any)
	if !known {
		return fmt.Errorf("type %q is not in the document", kind)
	}
	if kind != "application/json" && kind != "application/x-ndjson" {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(answer.Body.Bytes()))
	decoder.UseNumber()
	for values := 0; ; values++ {
		var value any
		if err := decoder.Decode(&value); errors.Is(err, io.EOF) && (values == 1 || (values > 1 && kind == "application/x-ndjson")) {
			return nil
		} else if err != nil {
			return fmt.Errorf("value %d: %w", values, err)
		}
		if err := validate(document, content["schema"], value); err != nil {
			return err
		}
	}
}

// operationOf finds the operation of the document that a request is for.
func operationOf(document map[string]any, method, path string) (name string, operation map[string]any) {
	for pattern, operations := range document["paths"].(map[string]any) {
		found, ok := operations.(map[string]any)[strings.ToLower(method)].(map[string]any)
		// One without parameters is nearer than one with.
		if ok && samePath(pattern, path) && (operation == nil || !strings.Contains(pattern, "{")) {
			name, operation = method+" "+pattern, found
		}
	}
	return name, operation
}

func samePath(pattern, path string) bool {
	path, _, _ = strings.Cut(path, "?")
	wanted, got := strings.Split(pattern, "/"), strings.Split(path, "/")
	if len(wanted) != len(got) {
		return false
	}
	for i, part := range wanted {
		if !strings.HasPrefix(part, "{") && part != got[i] {
			return false
		}
	}
	return true
}
