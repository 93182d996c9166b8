package crash_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/durable"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestDurableFilesSurviveAPowerCut(t *testing.T) {
	kerneltest.RequireRoot(t)
	kerneltest.NeedLong(t)
	d := testhost.NewIdle(t, kerneltest.NewNamespace(t)).NewDisk(t)
	path := filepath.Join(d.Dir, "new", "directory", "file")
	for _, step := range []struct {
		name   string
		change func() error
		want   string
	}{
		{"created", func() error {
			return errors.Join(durable.MkdirAll(filepath.Dir(path), 0o700), durable.WriteFile(path, []byte("first"), 0o600))
		}, "first"},
		{"replaced", func() error { return durable.WriteFile(path, []byte("second"), 0o600) }, "second"},
		{"renamed without a sync, as a control", func() error { return os.Rename(path, path+"-lost") }, "second"},
		{"removed", func() error { return durable.Remove(path) }, ""},
	} {
		if err := errors.Join(step.change(), d.CutPower(func() error { return nil })); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); string(got) != step.want {
			t.Errorf("%s: the file has %q (%v), want %q", step.name, got, err, step.want)
		}
	}
}
