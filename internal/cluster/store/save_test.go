package store

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// hangingDisk is a store on which no write ends, not even a cancelled one, while a value is in the channel.
type hangingDisk struct {
	cnm.Store
	hung chan struct{}
}

func (d hangingDisk) Update(ctx context.Context, do func(cnm.Tx) error) error {
	d.hung <- struct{}{}
	<-d.hung

	return d.Store.Update(ctx, do)
}

// The other hosts learn of a hanging disk by a request, which arrives through the watch of the host records.
func TestHostWithAHangingDiskAnswersRequests(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		disk := hangingDisk{memory.New(), make(chan struct{}, 1)}
		echo := NewBare(shared, disk, "echo")
		Handle(echo.Requests, "", func(_ context.Context, _ string, number int) int { return number })

		var group sync.WaitGroup
		t.Cleanup(group.Wait)
		group.Go(func() { echo.Run(t.Context()) })
		<-time.After(2 * saveTime)

		disk.hung <- struct{}{}
		const newHosts = 3
		for number := range newHosts {
			newMember(t, shared, fmt.Sprint("new", number)).wantEcho(t, number)
		}

		<-disk.hung
		<-time.After(2 * saveTime)

		restarted := NewBare(shared, disk, "echo")
		if err := restarted.Load(t.Context()); err != nil || len(restarted.Others()) != newHosts {
			t.Errorf("the disk has %d of %d hosts after the hang, and the error %v", len(restarted.Others()), newHosts, err)
		}
	})
}
