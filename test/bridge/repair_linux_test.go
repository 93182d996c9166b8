package bridge_test

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/test/fixture"
)

// A deletion unmounts a namespace before it removes the file. A repair that comes between the two must not fail.
func TestRepairFindsNamespaceUnmounted(t *testing.T) {
	for _, dryRun := range []bool{true, false} {
		t.Run(fmt.Sprint("dry run=", dryRun), func(t *testing.T) {
			s := fixture.NewScratch(t)
			c := s.Open(t)
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
			sb := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "exiting"))
			unmount := func() { fixture.OK(t, unix.Unmount(sb.Key(), unix.MNT_DETACH)) }
			options := libnetwork.RepairOptions{DryRun: dryRun}
			if dryRun {
				unmount() // a dry run keeps the sandbox, and so observes its namespace
			} else {
				options.Progress = func(done, total int, _ string) {
					if done == total {
						unmount() // only the container's own firewall rules are left to compare
					}
				}
			}
			inspector := c.(libnetwork.Inspector)
			if _, err := inspector.RepairWith(t.Context(), options); err != nil {
				t.Error(err)
			}
			fixture.OK(t, fixture.Repair(t.Context(), c))
			if left := inspector.Records().Sandboxes; len(left) > 0 {
				t.Errorf("the next repair kept a sandbox without a namespace: %+v", left)
			}
			fixture.Empty(t, c)
			s.WantEmpty(t)
		})
	}
}

func TestRepairWhileContainersStartAndExit(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	exited := make(chan error, 1)
	go func() {
		defer close(exited)
		for range 100 {
			sb, err := fixture.Attach(n, c, "brief")
			if err == nil {
				err = sb.Delete()
			}
			if err != nil {
				exited <- err
				return
			}
		}
	}()
	for running := true; running; {
		if err := fixture.Repair(t.Context(), c); err != nil {
			t.Error(err)
		}
		select {
		case err := <-exited:
			fixture.OK(t, err)
			running = false
		default:
		}
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}
