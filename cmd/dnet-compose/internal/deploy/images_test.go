package deploy

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/test/deploy/story"
)

const (
	webOfApp   = "services: {web: {image: app}}"
	threeHosts = "host1 web;host2 web;host3 web"
)

// runsImages checks the contents of the containers' images. In want, "|" separates the hosts.
func (s *fakeSite) runsImages(want string) {
	s.t.Helper()

	var hosts []string
	for _, h := range s.hosts {
		var contents []string
		for _, c := range h.containers {
			contents = append(contents, c.image)
		}
		slices.Sort(contents)
		hosts = append(hosts, strings.Join(contents, " "))
	}

	if got := strings.Join(hosts, "|"); got != want {
		s.t.Errorf("the hosts run the images %q, want %q", got, want)
	}
}

// didWithImages checks the last command's operations on images. They are sorted, because hosts are served at once.
func (s *fakeSite) didWithImages(want string) {
	s.t.Helper()

	var operations []string
	for _, line := range slices.Sorted(slices.Values(s.log)) {
		if slices.Contains([]string{"pulls", "builds", "saves", "loads"}, strings.Fields(line)[1]) {
			operations = append(operations, line)
		}
	}

	if got := strings.Join(operations, "; "); got != want {
		s.t.Errorf("the command has done: %s\nwant: %s", got, want)
	}
}

// staysAsItIs checks that a plain up changes nothing.
func (s *fakeSite) staysAsItIs() {
	s.t.Helper()

	s.succeeds("up --pull=missing", "changed: none")
	s.did("")
}

// forgetRecords leaves the hosts as if a release without records of images had deployed the project.
func (s *fakeSite) forgetRecords() {
	for _, h := range s.hosts {
		s.must(os.RemoveAll(filepath.Join(h.root, "state")))
	}
}

// asOtherProject runs a command of a second project, whose one service has an image on a host, but no container.
func (s *fakeSite) asOtherProject(host, tag, line string) {
	s.t.Helper()
	s.asProject("other", "services: {client: {image: '"+tag+"', scale: 0, network_mode: none}}", host+" client", line)
}

func buildOn(hosts ...string) func(*fakeSite) {
	return func(s *fakeSite) {
		for _, host := range hosts {
			s.Image(host, "app", host)
		}
	}
}

func pullOldAndNew(s *fakeSite) {
	s.Pull("host2", "app", "old")
	s.Pull("host1", "app", "new")
}

type firstImageTest struct {
	keys, hosts, flags string
	before             func(*fakeSite)
	worker             bool
	onARM              []string
	want               string
}

func firstImageTests() map[string]firstImageTest {
	const data, build = ", volumes: ['/data']", ", build: ."
	const copied = "host1 saves app; host2 loads app"

	onlyPublished := func(s *fakeSite) { s.publish("app", "x") }
	unpublished := func(s *fakeSite) {
		pullOldAndNew(s)
		clear(s.registry)
	}
	onlyOnSecond := func(s *fakeSite) {
		s.Image("host2", "app", "own")
		s.publish("app", "x")
	}

	return map[string]firstImageTest{
		"this host's, though older": {hosts: replicas, before: buildOn("host1", "host2"), want: copied},
		"this host without a line":  {hosts: "host2 web", before: buildOn("host2", "host1"), want: copied},
		"another replica's":         {hosts: replicas, before: buildOn("host2", "host3"), want: "host1 loads app; host2 saves app"},
		"not a worker's": {
			hosts: replicas, before: onlyOnSecond, worker: true,
			want: "host1 pulls app; host2 pulls app@x",
		},
		"a worker's own":          {hosts: "host2 web", before: onlyOnSecond, worker: true},
		"by digest":               {hosts: replicas, before: pullOldAndNew, want: "host2 pulls app@new"},
		"never pull":              {keys: ", pull_policy: never", hosts: replicas, before: pullOldAndNew, want: copied},
		"an unknown digest":       {hosts: threeHosts, before: unpublished, want: copied + "; host3 loads app"},
		"missing":                 {hosts: replicas, before: onlyPublished, want: "host1 pulls app; host2 pulls app@x"},
		"an interval":             {keys: ", pull_policy: daily", hosts: "host1", before: pullOldAndNew, want: "host1 pulls app"},
		"a platform's other name": {keys: ", platform: linux/x86_64", hosts: "host1", before: pullOldAndNew},

		"data":          {keys: data, hosts: "host2 web", before: pullOldAndNew},
		"data, pulled":  {keys: data, hosts: "host2 web", flags: "--pull=always", before: pullOldAndNew, want: "host2 pulls app"},
		"data, unnamed": {keys: data, hosts: "host2 web", flags: "--local-images", before: pullOldAndNew},
		"data, named": {
			keys: data, hosts: "host2 web", flags: "--local-images web", before: pullOldAndNew,
			want: "host2 pulls app@new",
		},
		"data, a build": {keys: data, hosts: "host2 web", before: buildOn("host2", "host1"), want: copied},

		"built once": {
			keys: build, hosts: threeHosts, before: buildOn(),
			want: "host1 builds app; " + copied + "; host3 loads app",
		},
		"built here before": {keys: build, hosts: replicas, before: buildOn("host1", "host2"), want: copied},
		"built again": {
			keys: build, hosts: "host2 web", flags: "--build", before: buildOn("host2"),
			want: "host1 builds app; " + copied,
		},
		"built for each architecture": {
			keys: build, hosts: threeHosts, before: buildOn(), onARM: []string{"host2", "host3"},
			want: "host1 builds app; host2 builds app; host2 saves app; host3 loads app",
		},
		"pulled for each architecture": {
			hosts: replicas, before: onlyPublished, onARM: []string{"host2"},
			want: "host1 pulls app; host2 pulls app",
		},
	}
}

func TestChoiceOfImages(t *testing.T) {
	for name, test := range firstImageTests() {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.host("host2").worker = test.worker
				for _, host := range test.onARM {
					s.host(host).architecture = "arm64"
				}
				test.before(s)

				s.place("services: {web: {image: app"+test.keys+"}}", test.hosts)
				s.succeeds("up " + test.flags)
				s.didWithImages(test.want)
				s.staysAsItIs()
			})
		})
	}
}

func TestImageThatNoHostMayGet(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {build: .}}", replicas)
		s.fails("up --no-build", "may neither pull nor build it")
		s.succeeds("build")
		s.didWithImages("host1 builds app-web; host1 saves app-web; host2 loads app-web")

		s.place("services: {web: {build: ., platform: 'linux/a b'}}", replicas)
		s.fails("up", `service "web": platform:`)
	})
}

// withEachKindOfRecord runs a test on hosts that store their records, that cannot, and that lose them whenever the
// test calls mayForget.
func withEachKindOfRecord(t *testing.T, test func(s *fakeSite, mayForget func())) {
	for _, kind := range []string{"records", "no state directories", "no records"} {
		t.Run(kind, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				if kind == "no state directories" {
					s.host("host2").images.recordErr = os.ErrPermission
					s.host("host3").images.recordErr = os.ErrPermission
				}

				test(s, func() {
					if kind == "no records" {
						s.forgetRecords()
					}
				})
			})
		})
	}
}

func TestGoingBackReachesAHostThatWasLeftOut(t *testing.T) {
	withEachKindOfRecord(t, func(s *fakeSite, mayForget func()) {
		s.Image("host1", "previous", "old")
		s.Image("host1", "app", "new")
		s.place(webOfApp, replicas)
		s.succeeds("up")

		s.hosts[0].tagImage(s.hosts[0].findImage("previous"), "app")
		s.succeeds("up --without host2")
		s.runsImages("old|new|")

		mayForget()
		s.succeeds("up")
		s.runsImages("old|old|")
	})
}

func TestMovedTagIsDeployed(t *testing.T) {
	withEachKindOfRecord(t, func(s *fakeSite, mayForget func()) {
		s.Image("host1", "app", "first")
		s.place(webOfApp, "host2 web;host3 web")
		s.succeeds("up")

		for _, host := range story.Hosts() {
			mayForget()
			s.Image(host, "app", host)
			s.succeeds("up")
			s.runsImages("|" + host + "|" + host)

			mayForget()
			s.staysAsItIs()
		}
	})
}

func TestHostsDisagreeOnATag(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "first")
		s.place(webOfApp, threeHosts)
		s.succeeds("up")

		buildOn("host2", "host3")(s)
		s.fails("up", "host2 and host3 have different new images", "up --local-images web")
		s.did("")

		buildOn("host1")(s)
		s.succeeds("up", "host2 and this host have different new images")
		s.runsImages("host1|host1|host1")
	})
}

func TestNewHostAndWorkerChangeNoImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host2").worker = true
		s.Image("host1", "app", "first")
		s.place(webOfApp, replicas)
		s.succeeds("up")

		buildOn("host2", "host3")(s)
		s.place(webOfApp, threeHosts)
		s.succeeds("up")
		s.runsImages("first|first|first")
	})
}

// The local host keeps an old image, with the same date as the new ones.
func TestPullIsNotUndone(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Pull("host1", "app", "v0")
		s.place(webOfApp, "host2 web;host3 web")

		s.publish("app", "v1")
		s.succeeds("pull")
		s.succeeds("up", "to deploy this host's, run:")
		s.runsImages("|v1|v1")

		s.Pull("host1", "app", "v2")
		s.publish("app", "v3")
		s.succeeds("up --pull=always")
		s.staysAsItIs()
		s.Down()
		s.succeeds("up")
		s.runsImages("|v3|v3")

		s.Pull("host1", "app", "v4")
		s.succeeds("up")
		s.runsImages("|v4|v4")
	})
}

func TestRebuildReachesAnotherArchitecture(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host2").architecture = "arm64"
		s.place("services: {web: {image: app, build: ., pull_policy: never}}", replicas)
		s.succeeds("up")

		s.Image("host1", "app", "by hand")
		s.succeeds("up")
		s.didWithImages("host2 builds app")
		s.staysAsItIs()
	})
}

func TestUpAfterARollbackDeploysTheNewerImage(t *testing.T) {
	const kept = images.KeptPrefix + "app/web:previous"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "v1")
		s.place(webOfApp, "host2 web;host3 web")
		s.succeeds("up")
		s.hosts[1].tagImage(s.hosts[1].findImage("app"), kept)

		s.Image("host2", "app", "v2")
		s.succeeds("up")

		s.place("services: {web: {image: '"+kept+"', pull_policy: never}}", "host2 web;host3 web")
		s.succeeds("up")
		s.runsImages("|v1|v1")

		s.place(webOfApp, "host2 web;host3 web")
		s.succeeds("up")
		s.runsImages("|v2|v2")
	})
}

func TestOnlyMissingLayersAreSent(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		checkReceived := func(host, want string) {
			s.t.Helper()
			if got := strings.Join(s.host(host).images.received, " "); got != want {
				s.t.Errorf("%s has received the layers %q, want %q", host, got, want)
			}
			s.host(host).images.received = nil
		}

		s.Image("host2", "unrelated", "other")
		s.Image("host1", "app", "v1")
		s.place(webOfApp, threeHosts)
		s.succeeds("up", "host2: image app: received ")
		s.didWithImages("host1 saves app; host2 loads app; host3 loads app")
		checkReceived("host2", "v1")
		checkReceived("host3", "base v1")

		s.host("host3").images.needsAllLayers = true
		s.Image("host1", "app", "v2")
		s.succeeds("up", "all layers were sent in a second attempt")
		checkReceived("host2", "v2")
		checkReceived("host3", "v2 base v2")

		s.hosts[0].tagImage(s.hosts[0].findImage("app"), "renamed:2")
		s.place("services: {web: {image: 'renamed:2'}}", threeHosts)
		s.succeeds("up")
		s.didWithImages("")
		s.runsImages("v2|v2|v2")
	})
}

func TestMountedImagesAreProvided(t *testing.T) {
	const project = `
services:
  web:
    image: app
    volumes:
      - {type: image, source: local, target: /local}
      - {type: image, source: public, target: /public}
      - {type: image, source: assets, target: /assets}
  assets: {build: ., scale: 0}`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "v1")
		s.Image("host1", "local", "files")
		s.place(project, "host1 assets;host2 web")
		s.fails("up", "pull public", "changed: none")

		s.publish("public", "more files")
		s.succeeds("up")
		for _, name := range []string{"local", "public", "app-assets"} {
			if s.host("host2").findImage(name) == nil {
				s.t.Errorf("host2 lacks the image %s", name)
			}
		}
	})
}

func TestBuildAndPullTakeTheLock(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.publish("app", "v1")
		s.place("services: {web: {image: app, build: .}}", replicas)
		s.host("host2").lockedBy = s.newAgent(s.host("host2"))

		for _, verb := range []string{"build", "pull"} {
			s.fails(verb, "another command is changing project")
			s.did("")
		}
	})
}

func TestTagMovesDuringARollout(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "v1")
		s.place("services: {web: {image: app, healthcheck: {test: [CMD, x]}}}", replicas)
		s.succeeds("up")

		s.Image("host1", "app", "v2")
		time.AfterFunc(900*time.Millisecond, func() { // host1's container is being replaced
			s.mu.Lock()
			defer s.mu.Unlock()
			s.host("host2").buildImage("app", "other")
		})
		s.fails("up", "host2: image app:latest has changed during the command")
		s.runsImages("v2|v1|")
	})
}

func TestReplicasMustEndWithTheSameImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		// Nothing chooses the image of such a tag, so only the final check can notice.
		const kept = images.KeptPrefix + "app"
		for _, host := range []string{"host1", "host2"} {
			s.Image(host, kept, host)
		}

		s.place("services: {web: {image: "+kept+"}}", replicas)
		s.fails("up", `the replicas of service "web" run different images`)
		s.succeeds("up --no-recreate")
	})
}

func TestUnreadableRecordOfImages(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "v1")
		s.place(webOfApp, replicas)
		s.succeeds("up")
		store := s.newAgent(s.host("host2")).store

		s.must(store.WriteBlob(story.Name, record.RecordBlob, []byte(`{"Format": 1, "Da`)))
		s.succeeds("up", "host2: ignoring a damaged record of images", "changed: none")

		s.must(store.WriteBlob(story.Name, record.RecordBlob, []byte(`{"Format": 2, "Data": []}`)))
		s.fails("up", "a later version of dnet has written it")
	})
}

func TestLoginsWithoutAStateDirectory(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host2").images.recordErr = os.ErrPermission
		s.place(webOfApp, replicas)
		s.releaseImages("v1", "v2", "v3")
		s.hasImages("host2", "v2 v3")

		s.host("host1").images.recordErr = os.ErrPermission
		s.Image("host1", "app", "v4")
		s.succeeds("up", "the choice of images is not recorded")
		s.runsImages("v4|v4|")
	})
}

func TestWorkersBuildTheirOwnImages(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		for _, h := range s.hosts[1:] {
			h.worker = true
			h.architecture = "arm64"
		}

		s.place("services: {web: {build: .}}", "host2 web;host3 web")
		s.succeeds("up", "each builds its own")
		s.didWithImages("host2 builds app-web; host3 builds app-web")
	})
}
