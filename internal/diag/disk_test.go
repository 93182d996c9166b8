package diag

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestHangingWriteIsShared(t *testing.T) {
	var d DiskProbe
	dir, resume := t.TempDir(), make(chan struct{})
	stuck := d.begin(func() error { <-resume; return nil })
	if err := d.Test(t.Context(), dir, time.Millisecond); !errors.Is(err, ErrDiskHangs) {
		t.Errorf("beside a write that hangs: %v", err)
	}
	close(resume)
	<-stuck.done
	if err := d.Test(t.Context(), dir, time.Minute); err != nil {
		t.Errorf("afterwards: %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the test has left %v", left)
	}
}
