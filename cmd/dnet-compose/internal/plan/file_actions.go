package plan

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// MountQuestion asks whether to copy a writable mount in which Git tracks no file. --yes does not answer it.
type MountQuestion struct {
	Source, Text string
	// MayStartEmpty is false for a single file.
	MayStartEmpty bool
}

// RecordFiles notes the checksums of the project's own files on the host with the checkout.
type RecordFiles struct {
	Host  string
	Batch mounted.Batch
}

// Describe implements Action.
func (a RecordFiles) Describe() (string, []string) { return a.Host, nil }

// CheckReaders warns if a service's user may be unable to read some of its mounted files. It is an action because the
// image, which can name that user, may have to be pulled or built first.
type CheckReaders struct {
	project.Replica
	// User is the service's own setting, or empty.
	User string
	// Files are closed to all but their owner or group.
	Files []PrivateFile
}

// PrivateFile is a mounted file or directory that not every user can read.
type PrivateFile struct {
	Path string
	mounted.Entry
	// Remedy is the command that lets every user of a container read it.
	Remedy string
}

// Describe implements Action.
func (CheckReaders) Describe() (string, []string) { return "", nil }

// CheckLateWrites checks the writable mounts of old containers that stopped only after their successors had started. It fails if they
// have written to a replaced file, or to one of the mounts in Left, which no container uses any more.
type CheckLateWrites struct {
	Host string
	Left []string
	// HoldsFiles is true if the host may still keep links to replaced files.
	HoldsFiles bool
}

// Describe implements Action.
func (a CheckLateWrites) Describe() (string, []string) { return a.Host, nil }
