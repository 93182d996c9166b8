package diag_test

import (
	"io"
	"testing"

	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// Whoever asks often must not fill the process with goroutines and descriptors.
func TestNothingIsLeftOpen(t *testing.T) {
	p := diagtest.NewHost(t)
	all := func() {
		t.Helper()
		_, err := doctor.Doctor(t.Context(), p.Options())
		fixture.OK(t, err)
		_, err = why.Explain(t.Context(), p.Options(), "host", "web", diagtest.PortWeb, "tcp")
		fixture.OK(t, err)
		fixture.OK(t, bundle.Dump(t.Context(), p.Options(), io.Discard))
	}
	all()
	goroutines, descriptors := kerneltest.Goroutines.Count(t), kerneltest.Descriptors.Count(t)
	for range 5 {
		all()
	}
	kerneltest.Goroutines.WantAtMost(t, goroutines)
	kerneltest.Descriptors.WantAtMost(t, descriptors)
}
