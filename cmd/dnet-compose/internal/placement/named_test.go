package placement

import (
	"strings"
	"testing"
)

func TestNamedReplicas(t *testing.T) {
	const file = "services: {etcd: {image: x}, web: {image: x}}"

	for line, want := range map[string]string{
		"host2":                    "etcd-host2",
		"deploy@Host2:2222":        "etcd-host2",
		"node.example.com":         "etcd-node-example-com",
		"root@192.0.2.2":           "etcd-192-0-2-2",
		"edge=ssh://root@10.0.0.2": "etcd-edge",
	} {
		p := place(t, load(t, file), line+" etcd web;other etcd;service etcd: named")
		override, err := p.Override(p.Hosts[0].Name)
		if err != nil {
			t.Fatal(err)
		}

		merged := load(t, file, string(override))
		prints(t, line, merged.Services["etcd"].Hostname, want)
		prints(t, "the host name of another service", merged.Services["web"].Hostname, "")

		p.WithholdReplicaNames()
		prints(t, "the host name of a one-off container", p.buildOverride("app", p.Hosts[0].Name).Services["etcd"].Hostname, "")
	}
}

func TestRefusedNamedReplicas(t *testing.T) {
	for _, test := range []struct{ keys, hosts, want string }{
		{"hostname: db", "a etcd", "it has a hostname"},
		{"network_mode: host", "a etcd", "it has a network_mode"},
		{"uts: host", "a etcd", "it has the key uts"},
		{"", "a etcd\nservice etcd: start-first", "it has start-first"},
		{"", "a etcd\nbackup etcd", `service "etcd-backup" has the name etcd-backup too`},
		{"", "h:22 etcd\nh:2222 etcd", `the replica of "etcd" on h:22 has the name etcd-h too`},
		{"", strings.Repeat("h", 59) + " etcd", "has more than 63 characters"},
	} {
		project := load(t, "services: {etcd-backup: {image: x}, etcd: {image: x, "+test.keys+"}}")
		if _, err := New(project, test.hosts+"\nservice etcd: named"); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, %q: got %v, want %q", test.keys, test.hosts, err, test.want)
		}
	}

	scaled := place(t, load(t, "services: {web: {image: x, scale: 2}}"), twoReplicas+";service web: named")
	wantVerdict(t, "scale", scaled, newSite(), `refuse service "web" is named, so it can have only one container on each host`)
}

func TestNamedReplicasHaveTheirOwnData(t *testing.T) {
	project := load(t, `{services: {web: {image: x, volumes: ["data:/data"]}}, volumes: {data: {}}}`)

	wantVerdict(t, "plain replicas", place(t, project, twoReplicas), newSite(), "each of a, b has its own")
	wantVerdict(t, "named replicas", place(t, project, twoReplicas+";service web: named;service web: named"), newSite(), "")
}
