package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// membershipTime is how long the Alertmanagers must stay together. Members that announce dead addresses still learn of each other
// from their first connection, and drop out only once their probes have failed.
const membershipTime = 2 * time.Minute

// alertmanagersAgree returns an error unless each Alertmanager, asked at its published port, has three members.
func (s *site) alertmanagersAgree() error {
	var errs []error
	for i := 1; i <= 3; i++ {
		name := fmt.Sprint("am", i)
		members, err := clusterMembers(fmt.Sprintf("http://%s:%d/api/v2/status", s.hostOf(name).Address(), 9090+i))
		if err == nil && len(members) != 3 {
			err = fmt.Errorf("%s has the members %v", name, members)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

type member struct{ Address string }

func clusterMembers(url string) ([]member, error) {
	client := http.Client{Timeout: limit, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close() //nolint:errcheck // only read
	var status struct{ Cluster struct{ Peers []member } }
	err = json.NewDecoder(response.Body).Decode(&status)
	return status.Cluster.Peers, err
}

func (s *site) checkAlertmanagers(t *testing.T) {
	await(t, "the Alertmanagers to find each other", s.alertmanagersAgree)
}

// watchAlertmanagers asks the members every second for membershipTime, beside whatever the test does next. The step that it returns
// waits for the result.
func (s *site) watchAlertmanagers(t *testing.T) (step func(*testing.T)) {
	ctx, cancel := context.WithTimeout(t.Context(), membershipTime)
	done, begin := make(chan struct{}), time.Now()
	var err error
	go func() {
		defer close(done)
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		for ; ctx.Err() == nil; <-ticker.C {
			if failure := s.alertmanagersAgree(); failure != nil {
				err = fmt.Errorf("after %s: %w", time.Since(begin).Round(time.Second), failure)
				return
			}
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	return func(t *testing.T) {
		<-done
		check(t, err)
	}
}
