package imageplan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plantest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestPlanImages(t *testing.T) {
	const (
		pulled = "{image: x}"
		built  = "{image: x, build: .}"
	)
	onNoHost := func(s *surveytest.Site) {
		s.A.Images = survey.ImageFacts{}
		s.B.Images = survey.ImageFacts{}
	}
	onlyOnA := func(s *surveytest.Site) { s.B.Images = survey.ImageFacts{} }
	onlyOnWorker := func(s *surveytest.Site) {
		s.A.Images = survey.ImageFacts{}
		s.Cluster.Hosts[1].Worker = true
	}

	for _, test := range []struct {
		name, service string
		change        func(*surveytest.Site)
		request       plan.Request
		want          string
	}{
		{name: "everywhere", service: pulled, change: func(*surveytest.Site) {}},
		{name: "nowhere", service: pulled, change: onNoHost, want: "a pull web; b get image x from a"},
		{name: "on the local host", service: pulled, change: onlyOnA, want: "b get image x from a"},
		{name: "on a worker", service: pulled, change: onlyOnWorker, want: "a pull web; b get image x from a"},
		{name: "--pull always", service: pulled, change: onlyOnA, request: plan.Request{Pull: "always"}, want: "a pull web; b get image x from a"},
		{name: "--build", service: built, change: onlyOnA, request: plan.Request{Build: true}, want: "a build web; b get image x from a"},
		{
			name: "neither pulled nor built yet", service: built, change: onNoHost,
			want: "a pull web; a build web, unless the pull succeeds; b get image x from a",
		},
		{
			name: "--pull never", service: pulled, change: onNoHost, request: plan.Request{Pull: "never"},
			want: `refused: image x of service "web" is on no host that may send it to the others, and this command may neither pull nor build it; load it on this machine, and add --local-images`,
		},
	} {
		s := surveytest.NewSite()
		test.change(s)

		p := surveytest.Place(t, projecttest.Load(t, "services: {web: "+test.service+"}"), "a web;b web")
		projecttest.Prints(t, test.name, plantest.Describe(New(p, s.Survey, test.request).PlanImages([]string{"web"})), test.want)
	}
}
