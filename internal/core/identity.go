package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// keyController is the store key of the controller's ID.
	keyController = "controller"
	// shortestID is the minimum length of a controller ID. Its first 12 characters appear in link and socket names.
	shortestID = 12
)

// Earlier is what is known of a controller from outside its store.
type Earlier struct {
	// Used is true if a store without records has had some.
	Used bool
	// ID, if not empty, is the ID by which a cluster knows the controller.
	ID string
}

type controllerRecord struct {
	Schema int    `json:"schema"`
	ID     string `json:"id"`
}

// Identity returns the controller ID kept in store. On first use it creates one and stores it. If the store has lost the
// ID, Identity stores a [Loss], and takes the ID that is known from earlier, if any.
func Identity(ctx context.Context, store cnm.Store, earlier Earlier, log *slog.Logger) (string, error) {
	if len(earlier.ID) < shortestID {
		earlier.ID = ""
	}
	var record controllerRecord
	var damage error
	err := store.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyController)
		if err == nil {
			record, damage = decodeController(value, earlier.ID)
		}
		return err
	})
	var loss *Loss
	switch missing := errors.Is(err, cnm.NotFound); {
	case missing && (earlier.Used || earlier.ID != ""):
		loss = &Loss{Cause: "the local database was empty or missing"}
		log.Error("load: the local database is empty or missing, so this host's networks, endpoints and sandboxes are lost", "keeps its ID", earlier.ID != "")
	case missing:
	case err != nil:
		return "", err
	case damage != nil && earlier.ID == "":
		return "", cnm.E("", cnm.Internal, fmt.Errorf("record %q: is damaged: %w", keyController, damage))
	case damage != nil:
		loss = &Loss{Record: keyController, Cause: damage.Error()}
		log.Error("load: a record is damaged; the host's ID is taken from its cluster membership", "record", keyController, "error", damage)
	case record.Schema > cnm.SchemaVersion:
		return "", tooNew(keyController, record.Schema)
	default:
		return record.ID, nil
	}
	if record = (controllerRecord{cnm.SchemaVersion, earlier.ID}); record.ID == "" {
		record.ID = NewID()
	}
	return record.ID, store.Update(ctx, func(tx cnm.Tx) error { return writeController(tx, record, loss) })
}

func decodeController(value []byte, known string) (record controllerRecord, damage error) {
	if err := json.Unmarshal(value, &record); err != nil || len(record.ID) < shortestID {
		return record, errors.Join(err, errors.New("it names no controller"))
	}
	differing := 0
	for i := range min(len(known), len(record.ID)) {
		if known[i] != record.ID[i] {
			differing++
		}
	}
	if differing == 1 { // random IDs differ in most places
		return record, errors.New("one character of its ID has changed")
	}
	return record, nil
}

func writeController(tx cnm.Tx, record controllerRecord, loss *Loss) error {
	var b batch
	b.put(keyController, record)
	if loss != nil {
		losses, err := readLosses(tx)
		if err != nil {
			return err
		}
		loss.Noticed = time.Now()
		b.put(keyLosses, append(losses, *loss))
	}
	for _, entry := range b.puts {
		b.err = errors.Join(b.err, tx.Put(entry.Key, entry.Value))
	}
	return b.err
}
