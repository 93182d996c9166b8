package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/test/deploy/story"
)

// hasImages checks the contents of a host's images, in the order of their arrival.
func (s *fakeSite) hasImages(host, want string) {
	s.t.Helper()

	var contents []string
	for _, image := range s.host(host).images.list {
		contents = append(contents, contentOf(image))
	}

	if got := strings.Join(contents, " "); got != want {
		s.t.Errorf("%s has the images %q, want %q", host, got, want)
	}
}

func (s *fakeSite) hasImageCount(host string, want int) {
	s.t.Helper()

	if got := len(s.host(host).images.list); got != want {
		s.t.Errorf("%s has %d images, want %d", host, got, want)
	}
}

// releaseImages builds and deploys images under the tag "app".
func (s *fakeSite) releaseImages(contents ...string) {
	s.t.Helper()

	for _, content := range contents {
		s.Image("host1", "app", content)
		if output := s.succeeds("up"); strings.Contains(output, "old images remain") {
			s.t.Errorf("a removal has failed:\n%s", output)
		}
	}
}

func TestTwentyReleases(t *testing.T) {
	const releases = 20

	for _, tagEach := range []bool{false, true} {
		withSite(t, func(s *fakeSite) {
			for i := range releases {
				tag := "app"
				if tagEach {
					tag = fmt.Sprint("app:", i)
				}

				s.place("services: {web: {build: ., image: '"+tag+"'}}", "host2 web")
				s.succeeds("up --build")
			}

			s.hasImageCount("host2", 2)
			if tagEach {
				s.hasImageCount("host1", releases)
			} else {
				s.hasImageCount("host1", 2)
			}
		})
	}
}

func TestOldImagesThatStay(t *testing.T) {
	reasons := map[string]func(*fakeSite, *fakeHost){
		"a user's tag":     func(_ *fakeSite, h *fakeHost) { h.tagImage(h.findImage("app"), "mine") },
		"a rollback's tag": func(_ *fakeSite, h *fakeHost) { h.tagImage(h.findImage("app"), images.KeptPrefix+"other") },
		"another project":  func(s *fakeSite, h *fakeHost) { s.asOtherProject(h.name, "app", "up") },
		"a container": func(_ *fakeSite, h *fakeHost) {
			own := survey.Container{ID: "own", Names: []string{"/own"}, ImageID: h.findImage("app").ID}
			h.containers = append(h.containers, &fakeContainer{Container: own})
		},
	}

	for name, hold := range reasons {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.Image("host2", "app", "own")
				s.place(webOfApp, threeHosts)
				s.releaseImages("v1")

				hold(s, s.host("host2"))
				s.releaseImages("v2", "v3", "v4")
				s.hasImages("host1", "v1 v2 v3 v4")
				s.hasImages("host2", "own v1 v3 v4")
				s.hasImages("host3", "v3 v4")
			})
		})
	}
}

func TestImageGoesOnceNoRollbackNeedsIt(t *testing.T) {
	const kept = images.KeptPrefix + "app"

	withSite(t, func(s *fakeSite) {
		h := s.host("host2")
		s.place(webOfApp, replicas)
		s.releaseImages("v1")
		h.tagImage(h.findImage("app"), kept)
		s.releaseImages("v2", "v3")

		h.tagImage(h.findImage("app"), kept)
		s.succeeds("up", "host2: remove old image")
		s.hasImages("host2", "v2 v3")
	})
}

func TestFailedReleaseIsNotThePreviousImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app, healthcheck: {test: [CMD, x]}}}", "host2 web")
		s.releaseImages("v1", "v2")

		s.Image("host1", "app", story.Bad)
		s.fails("up")
		s.hasImages("host2", "v1 v2 bad")

		s.releaseImages("v3")
		s.hasImages("host2", "v2 v3")
	})
}

func TestImagesOfInactiveAndFutureServicesStay(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		place := func(version int) {
			service := fmt.Sprintf("image: 'app:%d', build: .", version)
			s.place("services: {web: {"+service+"}, job: {"+service+", profiles: [jobs]}}", "host2 web job")
		}

		place(99)
		s.succeeds("build")
		for version := 1; version <= 7; version++ {
			place(version)
			s.succeeds("up --build")
			if version <= 3 {
				s.succeeds("run job")
			}
		}

		var tags []string
		for _, image := range s.host("host2").images.list {
			tags = append(tags, image.RepoTags...)
		}
		if got := strings.Join(slices.DeleteFunc(tags, images.IsKept), " "); got != "app:99 app:2 app:3 app:6 app:7" {
			s.t.Errorf("host2 has the tags %s", got)
		}
	})
}

func TestKeepImages(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(webOfApp, "host2 web;project: keep-images # for the audit")
		s.releaseImages("v1", "v2", "v3")

		s.place(webOfApp, "host2 web")
		s.succeeds("up --dry-run", "host2: would remove the project's superseded images")
		s.hasImages("host2", "v1 v2 v3")

		s.succeeds("up")
		s.hasImages("host2", "v2 v3")
		if output := s.succeeds("up --dry-run"); strings.Contains(output, "image") {
			s.t.Errorf("with nothing to do, the dry run says:\n%s", output)
		}
	})
}
