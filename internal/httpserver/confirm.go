package httpserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// keyConfirm is the store key prefix of "dnet apply" declarations that await confirmation. The rest of the key is the
// name under which the declaration was applied (httpapi.Apply.Owner).
const keyConfirm = "confirm/"

// confirmation is the stored state of a "dnet apply" that the user has yet to confirm. Until is the deadline. Before is
// the previous configuration, which is restored if the deadline passes.
type confirmation struct {
	Schema int           `json:"schema"`
	Until  time.Time     `json:"until"`
	Before httpapi.Apply `json:"before"`
}

// maxConfirm is the maximum time that a "dnet apply" request may allow for its confirmation.
const maxConfirm = 7 * 24 * time.Hour

// applyConfirmed applies a "dnet apply" declaration. If in.ConfirmSeconds is nonzero, the declaration is rolled back
// unless it is confirmed within that time. If in.ConfirmSeconds is zero, the declaration is final, and the call
// confirms any pending declaration with the same in.Owner.
func (s *Server) applyConfirmed(ctx context.Context, in *httpapi.Apply) (report httpapi.ApplyReport, err error) {
	if !(in.ConfirmSeconds >= 0 && in.ConfirmSeconds <= maxConfirm.Seconds()) {
		return report, invalid("confirm_seconds %g: want 0 to %g", in.ConfirmSeconds, maxConfirm.Seconds())
	}
	release, err := s.declaring.Acquire(ctx, quote("owner", in.Owner))
	if err != nil {
		return report, err
	}
	defer release()
	before, err := s.confirmations(ctx, in.Owner)
	if err != nil {
		return report, err
	}
	was := before[in.Owner]
	if in.ConfirmSeconds == 0 {
		if report, err = s.declare(ctx, in, commit); err == nil && was != nil {
			err = s.keepConfirmation(ctx, in.Owner, nil)
		}
		return report, err
	}
	is := &confirmation{Schema: cnm.SchemaVersion, Until: time.Now().Add(time.Duration(in.ConfirmSeconds * float64(time.Second))).UTC()}
	is.Before = (httpapi.Apply{Owner: in.Owner, Source: in.Source, Declaration: declarationOf(s.engine.View(), in.Owner)})
	if was != nil {
		is.Before = was.Before // an earlier declaration is still unconfirmed, so keep the last confirmed one as the rollback target
	}
	// Store the rollback record before applying. If the process dies between the two steps, the rollback is a harmless
	// no-op.
	if err := s.keepConfirmation(ctx, in.Owner, is); err != nil {
		return report, err
	}
	if report, err = s.declare(ctx, in, commit); err != nil {
		return report, errors.Join(err, s.keepConfirmation(context.WithoutCancel(ctx), in.Owner, was))
	}
	report.ConfirmUntil = is.Until
	return report, nil
}

func (s *Server) confirm(r *request) (any, error) {
	owner := r.PathValue("owner")
	release, err := s.declaring.Acquire(r.Context(), quote("owner", owner))
	if err != nil {
		return nil, err
	}
	defer release()
	all, err := s.confirmations(r.Context(), owner)
	if err == nil && all[owner] == nil {
		err = cnm.E(quote("declaration", owner), cnm.NotFound, errors.New("nothing to confirm; it may have been rolled back already"))
	}
	if err != nil {
		return nil, err
	}
	return nil, s.keepConfirmation(r.Context(), owner, nil)
}

// confirmations returns the declarations that await confirmation, keyed by the name that they were applied under. It
// includes only names with the given prefix.
func (s *Server) confirmations(ctx context.Context, begin string) (map[string]*confirmation, error) {
	out := make(map[string]*confirmation)
	err := s.engine.Store.View(ctx, func(tx cnm.Tx) error {
		entries, err := tx.List(keyConfirm + begin)
		for _, entry := range entries {
			one := new(confirmation)
			if err := json.Unmarshal(entry.Value, one); err != nil {
				return cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", entry.Key, err))
			}
			if err := cnm.CheckVersion(one.Schema, cnm.SchemaVersion); err != nil {
				return cnm.Wrap(quote("record", entry.Key), err)
			}
			out[entry.Key[len(keyConfirm):]] = one
		}
		return err
	})
	return out, err
}

// keepConfirmation stores the rollback record c of the declaration named owner, or deletes that record if c is nil.
func (s *Server) keepConfirmation(ctx context.Context, owner string, c *confirmation) error {
	err := s.engine.Store.Update(ctx, func(tx cnm.Tx) error {
		if c == nil {
			return tx.Delete(keyConfirm + owner)
		}
		value, err := json.Marshal(c)
		if err != nil {
			return err
		}
		return tx.Put(keyConfirm+owner, value)
	})
	select {
	case s.confirming <- struct{}{}:
	default: // a wake-up is already pending
	}
	return err
}

// rollbackRetry is the pause before a failed rollback is retried.
const rollbackRetry = 10 * time.Second

// GoBack runs until ctx is done, and rolls back each declaration that is not confirmed in time. It also handles
// declarations that an earlier daemon process applied.
func (s *Server) GoBack(ctx context.Context) {
	for {
		next := time.Now().Add(time.Hour)
		all, err := s.confirmations(ctx, "")
		if err != nil && ctx.Err() == nil {
			s.Log.Error("read the unconfirmed declarations", "error", err)
			next = time.Now().Add(rollbackRetry)
		}
		for owner, c := range all {
			until := c.Until
			if !until.After(time.Now()) {
				err := s.rollBackDeclaration(ctx, owner)
				if err == nil || ctx.Err() != nil {
					continue
				}
				s.Log.Error("a declaration was not confirmed, and cannot be rolled back; retrying", "owner", owner, "error", err)
				until = time.Now().Add(rollbackRetry)
			}
			if until.Before(next) {
				next = until
			}
		}
		timer := time.NewTimer(time.Until(next))
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-s.confirming:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// rollBackDeclaration undoes the unconfirmed declaration named owner by applying the previous one again. It leaves out
// containers that no longer exist.
func (s *Server) rollBackDeclaration(ctx context.Context, owner string) error {
	release, err := s.declaring.Acquire(ctx, quote("owner", owner))
	if err != nil {
		return err
	}
	defer release()
	all, err := s.confirmations(ctx, owner)
	c := all[owner]
	if err != nil || c == nil || c.Until.After(time.Now()) {
		return err // unless the read failed, the declaration has been confirmed or replaced meanwhile
	}
	there := make(map[string]bool)
	for _, sb := range s.engine.View().Sandboxes() {
		there[sb.ContainerID] = true
	}
	maps.DeleteFunc(c.Before.Containers, func(id string, _ httpapi.DeclaredContainer) bool { return !there[id] })
	report, err := s.declare(ctx, &c.Before, rollback)
	if err != nil {
		return err
	}
	s.Log.Warn("a declaration was not confirmed in time; rolled back", "owner", owner, "steps", len(report.Steps))
	return s.keepConfirmation(ctx, owner, nil)
}
