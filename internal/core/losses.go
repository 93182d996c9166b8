package core

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// keyLosses is the store key of the losses that no operator has acknowledged yet.
const keyLosses = "losses"

// Loss describes records that were lost.
type Loss struct {
	// Record is the store key of a record that could not be read, or empty if all records were lost.
	Record string `json:"record,omitempty"`
	Cause  string `json:"cause"`
	// Found is when the loss was noticed.
	Found time.Time `json:"found"`
}

// Losses returns the losses that Load has found, in this process or an earlier one, since ForgetLosses.
func (c *Core) Losses() []Loss {
	if all := c.losses.Load(); all != nil {
		return slices.Clone(*all)
	}
	return nil
}

// ForgetLosses ends the reports of Losses. The unreadable records stay in the store.
func (c *Core) ForgetLosses(ctx context.Context) error {
	if len(c.Losses()) == 0 {
		return nil
	}
	err := c.update(ctx, &batch{deletes: []string{keyLosses}})
	if err == nil {
		c.losses.Store(nil)
	}
	return err
}

func readLosses(tx cnm.Tx) (all []Loss, err error) {
	value, err := tx.Get(keyLosses)
	if errors.Is(err, cnm.NotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(value, &all); err != nil {
		all = []Loss{{Record: keyLosses, Cause: err.Error(), Found: time.Now()}}
	}
	return all, nil
}
