package deploy

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// upWithContainerdStore runs up, with all images looking as they do in containerd's store. Only the first host says
// where an image is from, and only if identity is not nil.
func (s *fakeSite) upWithContainerdStore(identity func(*images.Image)) {
	s.t.Helper()

	for i, h := range s.hosts {
		for _, image := range h.images.list {
			image.Descriptor = &images.Descriptor{Digest: image.ID}
			image.Identity = images.Image{}.Identity
			if i == 0 && identity != nil {
				identity(image)
			}
		}
	}
	s.succeeds("up")
}

func TestBuiltImageReachesAServiceWithData(t *testing.T) {
	built := func(image *images.Image) { image.Identity.Build = []struct{}{{}} }
	pushed := func(image *images.Image) {
		built(image)
		image.Identity.Pull = []struct{}{{}}
	}

	for name, test := range map[string]struct {
		first, second func(*images.Image)
		want          string
	}{
		"built":                    {first: built, second: built, want: "|v2|"},
		"recorded by Docker 28":    {second: built, want: "|v2|"},
		"of unknown origin":        {want: "|v1|"},
		"built and pushed":         {first: pushed, second: pushed, want: "|v1|"},
		"replaced by a pulled one": {first: built, second: pushed, want: "|v1|"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.place(databaseOfApp, "host1;host2 db")
				s.Image("host1", "app", "v1")
				s.upWithContainerdStore(test.first)

				if test.first != nil { // only the record still knows where the first image is from
					s.hosts[0].images.list = nil
				}
				s.Image("host1", "app", "v2")
				s.upWithContainerdStore(test.second)
				s.runsImages(test.want)
			})
		})
	}
}
