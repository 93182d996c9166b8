package runtimes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestCheckpoints(t *testing.T) {
	kerneltest.RequireRoot(t)
	root, namespace := filepath.Join(t.TempDir(), "link"), kerneltest.NewNamespace(t)
	ok(t, os.Symlink(t.TempDir(), root))
	write := func(name, policy, fields string) {
		directory := filepath.Join(root, "containers", name)
		ok(t, os.MkdirAll(directory, 0o700))
		ok(t, os.WriteFile(directory+"/config.v2.json", fmt.Appendf(nil, `{"Name": "/%s", %s}`, name, fields), 0o600))
		ok(t, os.WriteFile(directory+"/hostconfig.json", fmt.Appendf(nil, `{"RestartPolicy": {"Name": %q}}`, policy), 0o600))
	}
	write("client", "always", `"State": {"Running": true}, "NetworkSettings": {"SandboxKey": "`+namespace+`", "Networks": {
		"a-shut": {"IPAddress": "172.19.0.2", "Gateway": ""}, "own": {"IPAddress": "172.18.0.2", "Gateway": "172.18.0.1"}, "z-first": {"GwPriority": 1},
		"app": {"EndpointID": "e", "IPAddress": "10.0.0.2", "Links": ["cache", "old:db", "primary:DB", "/mq:/client/queue"]}}}`)
	const onOwn = `"NetworkSettings": {"SandboxKey": "/gone", "Networks": {"own": {"IPAddress": "172.18.0.3"}}}`
	write("cut", "unless-stopped", `"State": {"Running": true}, `+onOwn)
	write("once", "no", `"State": {"Running": true}, `+onOwn)
	write("stopped", "unless-stopped", `"HasBeenManuallyStopped": true, `+onOwn)
	write("damaged", "always", onOwn+`, "State": {`)

	report := readCheckpoints(root, map[string]networkKind{"e": {ours: true}})
	const order = "[{z-first  map[]} {app e map[cache:cache db:primary queue:mq]} {own  map[]} {a-shut  map[]}]"
	if got := fmt.Sprint(report.Order[namespace]); got != order || len(report.Order) != 1 {
		t.Errorf("the order is %v, want %s", report.Order, order)
	}
	var names []string
	for _, member := range report.Members["own"] {
		names = append(names, fmt.Sprint(member.Names, member.Addresses))
	}
	slices.Sort(names)
	if !slices.Equal(names, []string{"[client] [172.18.0.2]", "[cut] []"}) {
		t.Errorf("Docker's network has %q", names)
	}
}
