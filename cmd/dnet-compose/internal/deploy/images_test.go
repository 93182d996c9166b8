package deploy

import (
	"strings"
	"testing"
	"time"
)

// pulled gives a host an image from the registry.
func (s *fakeSite) pulled(host, content string) {
	s.Image(host, "app", content)
	s.host(host).images["app"].RepoDigests = []string{"app@" + content}
	s.registry["app"], s.published = content, time.Now()
}

func TestChoiceOfImages(t *testing.T) {
	const data, three = ", volumes: ['/data']", "host1 web;host2 web;host3 web"
	older := func(hosts ...string) func(*fakeSite) {
		return func(s *fakeSite) {
			for _, host := range hosts {
				s.Image(host, "app", host)
			}
		}
	}
	olderPulled := func(s *fakeSite) { s.pulled("host2", "old"); s.pulled("host1", "new") }
	for _, test := range []struct {
		name, keys, hosts, flags string
		before                   func(*fakeSite)
		want                     string
	}{
		{"the newest", "", replicas, "", older("host1", "host2"), "host2 saves app; host1 loads app"},
		{"this host without a line", "", "host2 web", "", older("host2", "host1"), "host1 saves app; host2 loads app"},
		{"not another host", "", replicas, "", older("host1", "host3"), "host1 saves app; host2 loads app"},
		{"going back", "", replicas, "--local-images", older("host1", "host2"), "host1 saves app; host2 loads app"},
		{"a tie", "", replicas, "", func(s *fakeSite) {
			older("host2", "host1")(s)
			s.hosts[1].images["app"].Created = s.hosts[0].images["app"].Created
		}, "host1 saves app; host2 loads app"},
		{"a worker", "", replicas, "", func(s *fakeSite) { older("host1", "host2")(s); s.hosts[1].worker = true }, "host1 saves app; host2 loads app"},
		{"only a worker", "", replicas, "", func(s *fakeSite) { s.pulled("host2", "x"); s.hosts[1].worker = true }, "host1 pulls app"},
		{"by digest", "", replicas, "", olderPulled, "host2 pulls app@new"},
		{"never pull", ", pull_policy: never", replicas, "", olderPulled, "host1 saves app; host2 loads app"},
		{"a digest that no registry has", "", three, "", func(s *fakeSite) { olderPulled(s); clear(s.registry) }, "host1 saves app; host2 loads app; host1 saves app; host3 loads app"},
		{"missing", "", replicas, "", func(s *fakeSite) { s.registry["app"] = "x" }, "host1 pulls app; host2 pulls app@x"},
		{"data", data, "host2 web", "", olderPulled, ""},
		{"data, and a pull", data, "host2 web", "--pull=always", olderPulled, "host2 pulls app"},
		{"data, and the flag", data, "host2 web", "--local-images", olderPulled, "host2 pulls app@new"},
		{"data, and a local build", data, "host2 web", "", older("host2", "host1"), "host1 saves app; host2 loads app"},
		{"an interval", ", pull_policy: daily", "host1", "", func(s *fakeSite) { s.pulled("host1", "x") }, "host1 pulls app"},
		{"built once", ", build: .", three, "", older(), "host1 builds app; host1 saves app; host2 loads app; host1 saves app; host3 loads app"},
		{"built here before", ", build: .", replicas, "", older("host1", "host2"), "host1 saves app; host2 loads app"},
		{"built again", ", build: .", "host2 web", "--build", older("host2"), "host1 builds app; host1 saves app; host2 loads app"},
		{"built for each architecture", ", build: .", three, "", func(s *fakeSite) { s.hosts[1].architecture, s.hosts[2].architecture = "arm64", "arm64" },
			"host1 builds app; host2 builds app; host2 saves app; host3 loads app"},
		{"pulled for each architecture", "", replicas, "", func(s *fakeSite) { s.pulled("host1", "x"); s.hosts[1].architecture = "arm64" }, "host2 pulls app"},
	} {
		t.Run(test.name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				test.before(s)
				s.place("services: {web: {image: app"+test.keys+"}}", test.hosts)
				s.succeeds("up " + test.flags)
				if got, _, _ := strings.Cut("; "+strings.Join(s.log, "; "), "; "+s.lines[:len("hostN")]+" starts"); strings.TrimPrefix(got, "; ") != test.want {
					t.Errorf("up has done %s\nwant %s", s.log, test.want)
				}
				s.succeeds("up --pull=missing")
				if len(s.log) > 0 {
					t.Errorf("the next up has done %s", s.log)
				}
			})
		})
	}
}

func TestImageThatNoHostMayGet(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {build: .}}", replicas)
		s.fails("up --no-build", "may be neither pulled nor built")
		s.succeeds("build")
		s.did("host1 builds app-web; host1 saves app-web; host2 loads app-web")
	})
}

// Neither an older nor a newer version of a database may open the files that move with it.
func TestDatabaseMovesWithItsImage(t *testing.T) {
	const project = "{services: {db: {image: app, volumes: ['data:/data']}}, volumes: {data: {}}}"
	for _, order := range [][]string{{"host2", "host3"}, {"host3", "host2"}} {
		withSite(t, func(s *fakeSite) {
			for _, host := range order {
				s.pulled(host, host)
			}
			s.place(project, "host2 db;host3")
			s.succeeds("up")
			s.place(project, "host2;host3 db")
			s.succeeds("up --leave-data db")
			if got := s.Observe("host3").Containers; len(got) != 1 || got[0].Image != "host2" {
				s.t.Errorf("with the newer image on %s, host3 runs %+v", order[1], got)
			}
		})
	}
}
