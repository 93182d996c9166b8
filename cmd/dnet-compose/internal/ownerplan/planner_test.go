package ownerplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

const (
	named    = "{services: {db: {image: x}}, networks: {default: {name: backend}}}"
	external = "{services: {db: {image: x}}, networks: {default: {name: backend, external: true}}}"
	renamed  = "{services: {web: {image: x}}, networks: {default: {name: backend}}}"
)

// recordOf returns the record of a project that has been deployed with a Compose file.
func recordOf(t *testing.T, name, file string) *versions.Record {
	outline, err := surveytest.Place(t, projecttest.Load(t, file), "a").Outline(nil)
	if err != nil {
		t.Fatal(err)
	}
	outline.Project = name

	record := versions.NewRecord()
	record.Outline = &outline

	return record
}

// judge says what a deployment of a Compose file to host "a" gets.
func judge(t *testing.T, s *surveytest.Site, file string) string {
	p := surveytest.Place(t, projecttest.Load(t, file), "a;b")

	switch checked := New(p, s.Survey, plan.Request{Services: p.All()}).Check(); {
	case checked.Err() != nil:
		return "a refusal"
	case len(checked.Warnings) > 0:
		return "a warning"
	default:
		return "nothing"
	}
}

func TestNetworkOfAnotherProject(t *testing.T) {
	for name, c := range map[string]struct {
		file, deployed, theirs string
		runs, isRemoved        bool
		want                   string
	}{
		"it runs on its own host":       {file: named, runs: true, want: "a refusal"},
		"it is down":                    {file: named, theirs: named, want: "a refusal"},
		"it is down with its volumes":   {file: named, theirs: named, isRemoved: true, want: "nothing"},
		"it has other services":         {file: named, theirs: renamed, want: "nothing"},
		"this one joins it":             {file: external, theirs: named, runs: true, want: "nothing"},
		"it has joined this one":        {file: named, deployed: named, theirs: external, runs: true, want: "nothing"},
		"an unknown one has joined":     {file: named, deployed: renamed, runs: true, want: "nothing"},
		"both have had it":              {file: named, deployed: named, theirs: named, want: "a warning"},
		"this one gets a namesake":      {file: named, deployed: renamed, theirs: named, want: "a refusal"},
		"this one drops external: true": {file: named, deployed: external, theirs: named, want: "a refusal"},
	} {
		s := surveytest.NewSite()
		if c.deployed != "" {
			s.Record = recordOf(t, "app", c.deployed)
		}
		if c.theirs != "" {
			s.Others = []*versions.Record{recordOf(t, "prod", c.theirs)}
			s.Others[0].IsRemoved = c.isRemoved
		}
		if c.runs {
			s.AddEndpoint("c", "backend", "prod", "db")
		}

		projecttest.Prints(t, name, judge(t, s, c.file), c.want)
	}
}

func TestWhatProjectsMayMountTogether(t *testing.T) {
	const share = "{type: nfs, o: addr=192.0.2.9, device: ':/rows'}"

	for source, want := range map[string]string{
		"/var/lib/rows":         "a refusal",
		"/opt/link":             "a refusal",
		"share":                 "a refusal",
		"bound":                 "a refusal",
		"/var/lib/agent.socket": "nothing",
		"/var/run/docker.sock":  "nothing",
		"/etc/localtime":        "nothing",
		"/dev/dri":              "nothing",
		"/var/log":              "nothing",
	} {
		s := surveytest.NewSite()
		s.A.Storage.Places = map[string]datamove.Place{"/var/lib/agent.socket": {IsSpecial: true}, "/opt/link": {Resolved: "/var/lib/rows"}}
		s.B.Volumes = []survey.Volume{{Name: "prod_share", Options: map[string]string{"type": "nfs", "o": "addr=192.0.2.9", "device": ":/rows"}}}

		mounts := []survey.Mount{{Source: "/var/lib/rows", RW: true}, {Source: "/", RW: true}}
		if strings.HasPrefix(source, "/") && source != "/opt/link" {
			mounts = append(mounts, survey.Mount{Source: source, RW: true})
		}
		surveytest.StartContainer(s.A, "db", mounts...).Labels[project.LabelProject] = "prod"
		surveytest.StartContainer(s.B, "db", survey.Mount{Name: "prod_share", RW: true}).Labels[project.LabelProject] = "prod"

		file := fmt.Sprintf("{services: {db: {image: x, volumes: ['%s:/data']}}, "+
			"volumes: {share: {driver_opts: %s}, bound: {driver_opts: {type: none, o: bind, device: /var/lib/rows}}}}", source, share)
		projecttest.Prints(t, source, judge(t, s, file), want)
	}
}
