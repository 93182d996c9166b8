package cnm_test

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestVersionedList(t *testing.T) {
	type peer struct {
		Addr string `json:"addr"`
	}
	want := []peer{{"a"}, {"b"}}
	text, err := cnm.MarshalList(want, 2)
	if err != nil {
		t.Fatal(err)
	}
	var old []peer
	if err := json.Unmarshal(text, &old); err != nil || !slices.Equal(old, want) {
		t.Errorf("a release without versions reads %v, %v", old, err)
	}
	for _, text := range []string{string(text), `[{"addr":"a"},{"addr":"b"}]`} {
		if got, err := cnm.UnmarshalList[peer]([]byte(text), 2); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{string(text), `[{"addr":"a"},{"version":2,"addr":{"host":"b"}}]`} {
		if got, err := cnm.UnmarshalList[peer]([]byte(text), 1); !errors.Is(err, cnm.Unsupported) || got != nil {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	if got, err := cnm.UnmarshalList[peer]([]byte(`[{"addr":"a"},{"addr":1}]`), 1); err == nil || got != nil {
		t.Errorf("a damaged list: got %v, %v", got, err)
	}
}
