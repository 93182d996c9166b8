package dockerapi

import "testing"

func TestHiddenNamespaces(t *testing.T) {
	const (
		root = "1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
		host = root + "20 1 0:5 / /run rw shared:5 - tmpfs tmpfs rw\n30 20 0:6 / /run/dockerx rw - tmpfs tmpfs rw\n"
	)

	for name, c := range map[string]struct {
		theirs, ours string
		want         bool
	}{
		"one namespace":               {host, host, false},
		"one namespace, private":      {"20 1 0:5 / /run rw - tmpfs tmpfs rw", "20 1 0:5 / /run rw - tmpfs tmpfs rw", false},
		"a snap":                      {root + "90 1 0:5 / /run rw master:5 - tmpfs tmpfs rw", host, true},
		"a unit with private mounts":  {root + "90 1 0:5 / /run rw shared:70 master:5 - tmpfs tmpfs rw", host, true},
		"a peer":                      {root + "90 1 0:5 / /run rw shared:5 - tmpfs tmpfs rw", host, false},
		"a login with private mounts": {host, root + "90 1 0:5 / /run rw master:5 - tmpfs tmpfs rw", false},
		"no dockerd":                  {"", host, false},
	} {
		if got := hidesMounts(c.theirs, c.ours, "/run/docker/netns"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
