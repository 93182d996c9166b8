package scenario

import (
	"fmt"
	"go/build"
	"maps"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/scenario/model"
)

// kinds returns the kinds of host and step that a scenario has.
func kinds(s model.Scenario) map[string]bool {
	out := map[string]bool{fmt.Sprint("etcd survives a host: ", len(s.Hosts) >= 3): true}
	for _, h := range s.Hosts {
		for setting := range strings.FieldsSeq(strings.Trim(fmt.Sprintf("%+v", h), "{}")) {
			out[setting] = true
		}
	}
	for _, step := range s.Steps {
		var variants []any
		switch s := step.(type) {
		case model.Network:
			variants = []any{[2]bool{s.Overlay, s.Encrypted}, fmt.Sprint("internal ", s.Internal), fmt.Sprint("IPv6 ", s.IPv6), fmt.Sprint("one interface ", s.OneInterface)}
		case model.Remove:
			variants = []any{fmt.Sprintf("%T", s.Step)}
		case model.Restart:
			variants = []any{s.Kill}
		case model.Reboot:
			variants = []any{s.PowerLoss}
		case model.Outage:
			variants = []any{s.Fault}
		}
		for _, variant := range append(variants, "") {
			out[fmt.Sprintf("%T %v", step, variant)] = true
		}
	}
	return out
}

func TestFixedSeedsCoverEverything(t *testing.T) {
	fixed := make(map[string]bool)
	for _, seed := range fixedSeeds {
		maps.Copy(fixed, kinds(model.Generate(seed)))
	}
	for seed := range uint64(model.LANSeeds) {
		for kind := range kinds(model.Generate(seed + 1)) {
			if !fixed[kind] {
				fixed[kind] = true
				t.Errorf("no fixed seed has %q; seed %d does", kind, seed+1)
			}
		}
	}
}

func TestModelImportsNoProductCode(t *testing.T) {
	p, err := build.ImportDir("model", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range p.Imports {
		if strings.Contains(path, ".") {
			t.Errorf("the model imports %s", path)
		}
	}
}
