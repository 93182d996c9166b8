package deploy

import (
	"strings"
	"testing"
)

func TestLargeImageIsAnnounced(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place("services: {web: {image: own}}", replicas)
		s.Image("host1", "own", "1")
		s.host("host1").findImage("own").Size = 300e6
		s.succeeds("up", "image own: sending up to 300MB from host1 over this machine's connection")

		s.Image("host1", "own", "2")
		if output := s.succeeds("up", "get image own"); strings.Contains(output, "up to") {
			s.t.Errorf("a small image is announced:\n%s", output)
		}

		s.laptop.buildImage("own", "3")
		s.laptop.findImage("own").Size = 20e6
		s.succeeds("up --local-images", "image own: sending up to 20MB from this machine")
	})
}

func TestLargeMoveIsAnnounced(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(movingDatabase, beforeTheMove)
		s.succeeds("up")
		s.host("host2").volumes["app_data"].id = strings.Repeat("x", 12e6)
		s.host("host3").extraRoom = 20e6

		s.place(movingDatabase, afterTheMove)
		s.succeeds(move+" --dry-run", "12MB of data from host2 pass through this machine")
	})
}
