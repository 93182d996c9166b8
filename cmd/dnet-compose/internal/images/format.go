package images

import (
	"encoding/json"
	"errors"
)

// format is the version of the stored records. Fields may be added without changing it.
const format = 1

// ErrNewerFormat means that a later release has stored a record.
var ErrNewerFormat = errors.New("a later version of dnet has written it; upgrade dnet on this host")

// Stored are the types that hosts store.
type Stored interface{ Record | Tags }

type envelope[T Stored] struct {
	Format int
	Data   T
}

// Encode returns the stored form of a record.
func Encode[T Stored](record T) ([]byte, error) {
	return json.Marshal(envelope[T]{Format: format, Data: record})
}

// Decode reverses Encode. No data is an empty record.
func Decode[T Stored](data []byte) (T, error) {
	var empty T
	if len(data) == 0 {
		return empty, nil
	}

	var stored envelope[T]
	err := json.Unmarshal(data, &stored)
	if stored.Format > format { // checked first, because a newer format may be the cause of err
		return empty, ErrNewerFormat
	}
	if err != nil {
		return empty, err
	}

	if record, is := any(&stored.Data).(*Record); is {
		record.migrate()
	}

	return stored.Data, nil
}
