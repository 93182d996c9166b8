package deploy

import (
	"strings"
	"testing"
)

func TestDryRunNamesEachChange(t *testing.T) {
	edit := func(keys string) func(*fakeSite) {
		return func(s *fakeSite) {
			s.place(strings.Replace(withMounts, "image: app", "image: app, "+keys, 1), replicas)
		}
	}

	tests := []struct {
		flags  string
		change func(*fakeSite)
		want   string
	}{
		{want: "would keep web"},
		{flags: "--force-recreate", want: "would recreate web: a flag of this command asks for it"},
		{flags: "--pull=always", want: "may recreate web: the build or pull may change its image"},
		{flags: "--scale=web=2", want: "would create web: its scale goes from 1 to 2"},
		{flags: "--scale=web=0", want: "would remove web: its scale goes from 1 to 0"},
		{flags: "--no-recreate", change: edit("environment: {A: b}"), want: "would keep web"},
		{change: edit("environment: {A: b}"), want: "would recreate web: its settings have changed"},
		{change: func(s *fakeSite) { s.Image("host1", "app", "2") }, want: "would recreate web: its image has changed"},
		{change: func(s *fakeSite) { s.Write("host1", "secret", "2") }, want: "would recreate web: its mounted file /srv/app/secret has changed"},
		{change: func(s *fakeSite) { s.succeeds("stop") }, want: "would start web: it is stopped"},
	}

	for _, test := range tests {
		withSite(t, func(s *fakeSite) {
			s.deployWithMounts()
			if test.change != nil {
				test.change(s)
			}

			output := s.succeeds("up --dry-run " + test.flags)
			for _, host := range []string{"host1", "host2"} {
				if want := host + ": " + test.want + "\n"; !strings.Contains(strings.ReplaceAll(output, s.host(host).root, ""), want) {
					s.t.Errorf("up --dry-run %s does not print %q:\n%s", test.flags, want, output)
				}
			}
			s.did("")
		})
	}
}
