package bolt_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func TestFileInUse(t *testing.T) {
	const timeout = 200 * time.Millisecond
	path := filepath.Join(t.TempDir(), "kv.db")
	open(t, path)
	faketime.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := bolt.Open(path, bolt.Options{LockTimeout: timeout})
		wantError(t, err, cnm.Unavailable, path, "another process")
		if took := time.Since(start); took > timeout {
			t.Errorf("it took %v to say so", took)
		}
	})
}
