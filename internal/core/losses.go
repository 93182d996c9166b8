package core

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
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
	// Noticed is when a start found the loss.
	Noticed time.Time `json:"noticed"`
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

// CheckEntry does for a feature's own entry in the store what Load does for a record: if it does not parse, it is set
// aside and reported as a loss, so that the feature starts afresh. An entry of a later release, for which parse returns
// Unsupported, stays.
func (c *Core) CheckEntry(ctx context.Context, key string, parse func([]byte) error) {
	var l loaded
	err := c.store.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(key)
		if err != nil {
			return err
		}
		if err := parse(value); err != nil && !errors.Is(err, cnm.Unsupported) {
			l.damaged = map[string]damage{key: {value, err}}
		}
		l.losses, err = readLosses(tx)
		return err
	})
	if err == nil && len(l.damaged) > 0 { // the feature's own read reports any other error
		c.noteDamage(ctx, &l)
	}
}

// noteDamage logs the damaged records that loading has found, adds them to the losses, and sets them aside.
func (c *Core) noteDamage(ctx context.Context, l *loaded) {
	for _, key := range slices.Sorted(maps.Keys(l.damaged)) {
		cause := l.damaged[key].err
		c.log.Error("load: a record is damaged; it is set aside, and its resources are removed", "record", key, "error", cause)
		l.losses = append(l.losses, Loss{Record: key, Cause: cause.Error(), Noticed: time.Now()})
	}
	c.losses.Store(new(l.losses))
	if err := c.setAside(ctx, l); err != nil {
		c.log.Error("load: damaged records stay where they are", "error", err)
	}
}

func readLosses(tx cnm.Tx) (all []Loss, err error) {
	value, err := tx.Get(keyLosses)
	if errors.Is(err, cnm.NotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(value, &all); err != nil {
		all = []Loss{{Record: keyLosses, Cause: err.Error(), Noticed: time.Now()}}
	}
	return all, nil
}
