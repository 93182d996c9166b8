package mounted

import (
	"errors"
	"io/fs"
	"slices"
)

// Release 0.7.0 has stored a list of checksums for each login, without marks. This file merges those lists into the one
// that root and all logins with sudo share. The next write stores the result.

// readFormerLists merges the lists of a project's directory in s.Former, of which the first takes precedence. A login that
// gets sudo later leaves such a list too.
func (s *Store) readFormerLists(directory string) (*checksumList, error) {
	merged := &checksumList{Version: listVersion, Files: map[string]fileRecord{}, Mounts: map[string]stamp{}}

	for _, state := range slices.Backward(s.Former) {
		err := merged.addFile(s.listPathIn(state, directory))
		if err != nil && !errors.Is(err, fs.ErrPermission) { // NFS may deny root a home
			return nil, err
		}
	}

	return merged, nil
}

// migrateUnmarked gives the records without marks the fingerprints of another login's list too, because either login may
// have been the last to write the file.
func (l *checksumList) migrateUnmarked(other *checksumList) {
	for key, record := range l.Files {
		if len(record.Marks) == 0 {
			record.Host = append(record.Host, other.Files[key].Host...)
			slices.Sort(record.Host)
			record.Host = slices.Compact(record.Host)
			l.Files[key] = record
		}
	}
}
