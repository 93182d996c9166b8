package doctor_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// An earlier release accepted any bridge name.
func TestDoctorNamesAnUnsavableBridge(t *testing.T) {
	m := diagtest.NewMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	fixture.Must[*engine.Network](t)(m.Engine.EnsureNetwork(t.Context(), "old", engine.WithOption("com.docker.network.bridge.name", "plain-name")))
	p := &diagtest.Host{Machine: m}
	if found := p.Examine(t)["saved-ruleset"]; !diagtest.HasFinding(found, httpapi.LevelOK, "no link name") {
		t.Errorf("with a plain name: %+v", found)
	}
	m.Engine.Close()
	stored := fixture.Must[[]byte](t)(os.ReadFile(m.Engine.Config.StorePath))
	fixture.OK(t, os.WriteFile(m.Engine.Config.StorePath, bytes.ReplaceAll(stored, []byte("plain-name"), []byte(`odd\"-name`)), 0o600))
	m.Namespace = kerneltest.NewNamespace(t)
	m.Open(t, engine.Config{})
	if found := p.Examine(t)["saved-ruleset"]; len(found) != 1 || !diagtest.HasFinding(found, httpapi.LevelWarning, `network "old": its link "odd\"-name"`) {
		t.Errorf("with a quote in the name: %+v", found)
	}
}
