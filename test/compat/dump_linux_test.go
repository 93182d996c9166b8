//nolint:staticcheck // tests of deprecated packages
package compat

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/cnm"
	"github.com/docker/libnetwork/diag"
)

func TestDumpAndState(t *testing.T) {
	c := newController(t)
	id := []byte(must(c.NewNetwork("bridge", "front", "")).ID())
	inspector := c.(libnetwork.Inspector)
	if state := must(json.Marshal(diag.State(inspector))); !bytes.Contains(state, id) || !bytes.Contains(state, []byte(`"statistics"`)) {
		t.Errorf("the state lacks the network or the statistics: %s", state)
	}

	var bundle bytes.Buffer
	check(t, diag.Dump(t.Context(), diag.Options{Controller: c, Version: "1.2.3"}, &bundle))
	archive := must(io.ReadAll(must(gzip.NewReader(&bundle))))
	for _, want := range [][]byte{[]byte("libnetwork/records.json"), id, []byte(`"version": "1.2.3"`)} {
		if !bytes.Contains(archive, want) {
			t.Errorf("the bundle lacks %s", want)
		}
	}
	if err := diag.Dump(t.Context(), diag.Options{}, io.Discard); !errors.Is(err, cnm.Invalid) {
		t.Errorf("without a controller: %v", err)
	}
}
