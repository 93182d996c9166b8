package deploy

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// describeSurvey prints the parts of a survey that a rollout also has a view of.
func describeSurvey(s *fakeSite, found survey.Survey) string {
	parts := []any{found.Record}
	for _, h := range found.Hosts {
		parts = append(parts, h.Containers, h.Networks, h.Volumes, h.Storage, h.Images, h.Images.ListKnown())
	}

	text, err := json.Marshal(parts)
	s.must(err)

	return string(text)
}

func TestDeploymentLeavesItsSurveyAlone(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.publish("app:2", "2")
		s.place(strings.ReplaceAll(shop, "image: app", "image: 'app:2'"), s.lines)

		s.perform = func(ctx context.Context, j *job) error {
			d, watched, err := j.planDeployment(ctx, j.project.All())
			if err != nil {
				return err
			}

			before := describeSurvey(s, d.Survey)
			err = j.executeDeployment(ctx, j.newExecutor(d.Plan, watched), d)
			if after := describeSurvey(s, d.Survey); after != before {
				s.t.Errorf("the survey was\n%s\nand is\n%s", before, after)
			}
			if describeSurvey(s, j.fleet.Observe(d.Survey)) == before {
				s.t.Error("the fleet has not seen the deployment")
			}

			return err
		}
		s.succeeds("up")
	})
}
