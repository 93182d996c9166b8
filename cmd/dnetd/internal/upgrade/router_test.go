package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestRouterOnAnOverlayIsReported(t *testing.T) {
	config := engine.Config{Machine: kerneltest.NewFake(), Store: memory.New(), Shared: memory.New(), ExecRoot: t.TempDir()}
	config.SetAddress("192.0.2.1")
	e, err := engine.Open(t.Context(), config)
	check(t, err)
	defer e.Close()

	h := Host{Engine: e, Settings: func() (*configfile.File, string, error) { return configfile.Default(), "", nil }}
	for _, driver := range []string{"bridge", "overlay"} {
		options := []engine.NetworkOption{engine.WithDriver(driver), engine.WithInternal()}
		if driver == "overlay" {
			options = append(options, engine.WithOption(cnm.OptEncrypted, "false"))
		}
		n, err := e.EnsureNetwork(t.Context(), driver, options...)
		check(t, err)
		_, err = e.CreateEndpoint(t.Context(), engine.Endpoint{Name: "vpn", NetworkID: n.ID, Options: map[string]string{cnm.OptSourceCheck: "false"}})
		check(t, err)

		if findings := fmt.Sprint(CheckRollback(h)); strings.Contains(findings, cnm.OptSourceCheck) != (driver == "overlay") {
			t.Errorf("with a router on the %s, the findings are %s", driver, findings)
		}
	}
}
