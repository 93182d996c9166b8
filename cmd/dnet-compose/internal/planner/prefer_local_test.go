package planner

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestPreferLocal(t *testing.T) {
	const line = ";service web: prefer-local"
	model := projecttest.Load(t, "services: {web: {image: x}}")
	s := surveytest.NewSite()

	with := surveytest.Place(t, model, "a web;b web"+line)
	projecttest.Prints(t, "the label", override.NewSet(with, survey.Survey{}, nil).LabelsOf("web")[project.LabelPreferLocal], "true")
	wantVerdict(t, "one host", surveytest.Place(t, model, "a web;b"+line), s, "prefer-local has no effect")
	contrary := projecttest.Load(t, "services: {web: {image: x, labels: [dnet.service.prefer-local=false]}}")
	wantVerdict(t, "a contrary label", surveytest.Place(t, contrary, "a web;b web"+line), s, "says otherwise")

	deployOverlay(s.B)
	labels := surveytest.StartContainer(s.B, "web").Labels
	labels[project.LabelService] = "web"
	labels[project.LabelPreferLocal] = "true"
	for p, want := range map[*project.Project]string{with: "[]", surveytest.Place(t, model, "a web;b web"): "[{web [web.app_default]}]"} {
		ends := lists.Filter(Up(p, s.Survey, plan.Request{Services: p.All()}).Actions, func(a plan.Action) bool {
			_, is := a.(plan.EndPreferLocal)
			return is
		})
		projecttest.Prints(t, "what is turned off", ends, want)
	}
}
