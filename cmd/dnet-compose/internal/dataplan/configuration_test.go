package dataplan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// A writable mount that holds only the project's files so far may still be the new name of a directory with data.
func TestConfigurationInThePlaceOfData(t *testing.T) {
	const uploads = "b live db /srv/app/uploads /uploads; b has /srv/app/uploads"

	for _, test := range []struct{ name, source, facts, want string }{
		{"a new directory", "/srv/app/conf", uploads, `refused:...has its data in "/srv/app/uploads" on b, and would get "/srv/app/conf"`},
		{"one that it has had before", "/srv/app/conf", uploads + "; b live db /srv/app/conf /new; b has /srv/app/conf", ""},
		{"a file", "/srv/app/key", uploads, ""},
		{"the data is in a volume", "/srv/app/conf", "b live db data; b has data", ""},
	} {
		p, s := scene{`{db: {image: x, volumes: ["` + test.source + `:/new"]}}`, "a;b db", test.facts}.build(t)
		p.Configuration.Paths = []string{test.source}

		wantMessages(t, test.name, New(p, s.Survey, requestFor("")).CheckData(), test.want)
	}
}

func TestSettleForgetsOnlyConfigurationThatIsLeft(t *testing.T) {
	const onB = "b live /srv/app/data:/data"

	for facts, want := range map[string]string{
		"": onB, // a container may yet write there
		"a live db /srv/app/data; a has /srv/app/data": onB,
		"a live db other; a has other":                 "a superseded other:/data; " + onB,
		"c superseded db /srv/app/data":                onB + "; c superseded /srv/app/data:/data", // the survey has not seen its files
	} {
		p, s := scene{withPath, "a;b db", "b runs db /srv/app/data; " + facts}.build(t)
		p.Configuration.Paths = []string{"/srv/app/data"}

		projecttest.Prints(t, facts, describeCopies(Settle(p, s.Survey, requestFor(""))), want)
	}
}
