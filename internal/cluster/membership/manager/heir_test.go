package manager

import (
	"encoding/json"
	"testing"
)

func TestReadinessOfAnAnswer(t *testing.T) {
	for answer, want := range map[string]readiness{
		``:                             silent,
		`{"standby": {"done": true}}`:  current,
		`{"standby": {"done": false}}`: behind,
		`{}`:                           unconfirmed,
	} {
		if got := readinessOf(json.RawMessage(answer)); got != want {
			t.Errorf("%s: got %d, want %d", answer, got, want)
		}
	}
}
