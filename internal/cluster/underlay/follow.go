package underlay

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// keyUnderlay is the key under which the local store saves the cluster's MTU (see storedMTU).
const keyUnderlay = "underlay"

// storedMTU is the record that saves the cluster's MTU on disk. After a restart, the saved MTU applies until this host
// has read the other hosts' records again.
type storedMTU struct {
	// Version is the record's format version. The first version is 0, which is omitted.
	Version int `json:"version,omitempty"`
	MTU     int `json:"mtu"`
	PathMTU int `json:"path,omitempty"`
}

func loadMTU(ctx context.Context, disk cnm.Store) (stored storedMTU, err error) {
	err = disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyUnderlay)
		if err != nil {
			return err
		}
		err = json.Unmarshal(value, &stored)
		return errors.Join(cnm.CheckVersion(stored.Version, 0), err)
	})
	return stored, err
}

// Follow watches this host's address and the cluster's MTU until ctx is done. It commits each change to this host's own
// record (cnm.Self).
func (u *Underlay) Follow(ctx context.Context) {
	u.Core.ResizeInterfaces()
	for failed := false; ; {
		was := u.Core.View().Self().Underlay
		if is := u.find(ctx, was); is != was || failed {
			if !failed && (is.Address != was.Address || is.MTU != was.MTU) {
				u.Log.Info("this host's address or the cluster's MTU has changed", "address", is.Address, "before", was.Address, "mtu", is.MTU, "mtu before", was.MTU)
			}
			err := u.commit(ctx, is)
			if err != nil && !failed && ctx.Err() == nil {
				u.Log.Error("overlay networks do not follow this host's address or MTU; retrying", "error", err)
			}
			failed = err != nil
		}
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
		case <-time.After(intervals.Get().Underlay):
		}
	}
}

func (u *Underlay) commit(ctx context.Context, is cnm.Underlay) error {
	value, err := json.Marshal(storedMTU{MTU: is.MTU, PathMTU: is.PathMTU})
	if err != nil {
		return err
	}
	return u.Core.SetUnderlay(ctx, func(self *cnm.Self) { self.Underlay = is }, cnm.KeyValue{Key: keyUnderlay, Value: value})
}
