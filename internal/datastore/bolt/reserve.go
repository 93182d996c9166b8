package bolt

import (
	"bytes"
	"io/fs"
	"os"
)

const (
	// reserveSize is how many bytes of disk space are kept allocated beyond the database's last page. This space lets
	// records be deleted on a full disk: even a deletion needs space, because bbolt copies each page that it changes.
	// The file is extended in steps of reserveStep bytes.
	reserveSize, reserveStep = 128 << 10, 32 << 10
	// reserveFill is the byte value written to the spare space at the end of the database file. It is nonzero so that
	// allocated space can be told from a hole in the sparse file.
	reserveFill = 0xff
)

// reserve is spare disk space at the end of the database file. Transactions that add no data may use it, so that
// records can be deleted on a full disk.
type reserve struct {
	// file is the database file that bbolt has open.
	file *os.File
	// end is the offset up to which the file is known to be allocated.
	end int64
}

// open implements bbolt.Options.OpenFile, and remembers the file.
func (r *reserve) open(path string, flag int, mode fs.FileMode) (_ *os.File, err error) {
	r.file, err = os.OpenFile(path, flag, mode)
	return r.file, err
}

// extend ensures that at least reserveSize bytes of disk space are allocated after the database's last page. The used
// parameter is the file offset at which that page ends. extend must be called in a write transaction.
func (r *reserve) extend(used int64) error {
	end := (used + reserveSize + reserveStep - 1) / reserveStep * reserveStep
	if r.end >= end {
		return nil
	}
	var last [1]byte
	// If the last byte of the spare space already equals reserveFill, an earlier process has allocated the space.
	if _, err := r.file.ReadAt(last[:], end-1); err != nil || last[0] != reserveFill {
		from := max(used, r.end)
		if _, err := r.file.WriteAt(bytes.Repeat([]byte{reserveFill}, int(end-from)), from); err != nil {
			return err
		}
	}
	r.end = end
	return nil
}
