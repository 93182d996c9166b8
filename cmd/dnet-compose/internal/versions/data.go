package versions

import (
	"slices"
	"time"
)

// Location names some data in the same way on every host. Either Path or Volume is set.
type Location struct {
	Path   string `json:"path,omitempty"`
	Volume string `json:"volume,omitempty"`
	// Target is the mount point of an anonymous volume, and otherwise empty.
	Target string `json:"target,omitempty"`
}

// State says whether a service may start on a copy of its data.
type State string

// The states of a copy.
const (
	// Live is a copy that the service uses, or has used last.
	Live State = "live"
	// Superseded is an outdated copy: the service has since run without it.
	Superseded State = "superseded"
	// Unfinished is the destination of a move that has not been completed.
	Unfinished State = "unfinished"
	// Unconfirmed is a copy that is only guessed to be the live one. This state is never stored in a record.
	Unconfirmed State = "unconfirmed"
)

// Copy is some data of a service on one host.
type Copy struct {
	Service string `json:"service"`
	Location
	// Mount is the path at which the service's containers mount the copy, and IsReadOnly says that they only read it.
	// Both are unknown for a copy that no command has seen mounted, and in the records that 0.9.0 has stored.
	Mount      string `json:"mount,omitempty"`
	IsReadOnly bool   `json:"read_only,omitempty"`
	// HostID is the ID of the host's dnet, which a reinstallation changes. Host is its name in compose.hosts.
	HostID string `json:"host_id"`
	Host   string `json:"host"`
	// Reverted is set if the copy was lost when its host returned to a snapshot. HostID then matches no host.
	Reverted Reversion `json:"reverted,omitzero"`

	State State `json:"state"`
	// Since is when the copy got its state. Seen is when a command last found a container that mounts it.
	Since time.Time `json:"since"`
	Seen  time.Time `json:"seen,omitzero"`
	// Successor names the host to which the service has moved, if the copy is superseded.
	Successor string `json:"successor,omitempty"`
}

// Copies says where a project's data is. It contains one entry for each service, location and host.
type Copies []Copy

// Find returns the entry for a service's data on a host, or nil.
func (c Copies) Find(service string, location Location, hostID string) *Copy {
	return c.FindSame(Copy{Service: service, Location: location, HostID: hostID})
}

// FindSame returns the entry for the same copy as another entry, or nil.
func (c Copies) FindSame(other Copy) *Copy {
	i := slices.IndexFunc(c, func(entry Copy) bool {
		isOnSameHost := entry.HostID == other.HostID && entry.Reverted == other.Reverted
		return entry.Service == other.Service && entry.Location == other.Location && isOnSameHost
	})
	if i < 0 {
		return nil
	}

	return &c[i]
}

// AddIfNewer adds an entry, unless there is one for the same copy whose state is more recent.
func (c *Copies) AddIfNewer(entry Copy) {
	known := c.FindSame(entry)
	if known == nil {
		*c = append(*c, entry)
	} else if entry.Since.After(known.Since) {
		*known = entry
	}
}

// Set adds an entry, or replaces the one for the same copy. Its state counts as more recent than the replaced one,
// whatever the clocks of the deploying machines say.
func (c *Copies) Set(entry Copy) {
	entry.Since = time.Now()
	if known := c.FindSame(entry); known != nil && !entry.Since.After(known.Since) {
		entry.Since = known.Since.Add(time.Millisecond)
	}

	c.AddIfNewer(entry)
}

// Supersede marks a copy as outdated, because its service now runs on the host successor. A later deployment then refuses
// to start the service on this copy.
func (c *Copies) Supersede(entry Copy, successor string) {
	entry.State = Superseded
	entry.Successor = successor
	c.Set(entry)
}

// MakeLive marks a copy as the one that its service uses.
func (c *Copies) MakeLive(entry Copy) {
	entry.State = Live
	entry.Seen = time.Now()
	entry.Successor = ""
	c.Set(entry)
}

// CompleteMove makes the destination of a move the only live copy of its data.
func (c *Copies) CompleteMove(source, target Copy) {
	c.Supersede(source, target.Host)
	for _, other := range slices.Clone(*c) {
		if other.Service == target.Service && other.Location == target.Location && other.State == Live {
			c.Supersede(other, target.Host)
		}
	}

	c.MakeLive(target)
}

// MountState says whether dnet copies the checkout's files into a writable mount in which Git tracks no file.
type MountState string

// The states of such a mount.
const (
	// Copied is a mount that dnet keeps equal to the checkout's.
	Copied MountState = "copied"
	// Written is a mount that was Copied until a container wrote there. It counts as data from then on.
	Written MountState = "written"
	// Uncopied is a mount that has started empty, or with the hosts' own files.
	Uncopied MountState = "uncopied"
)

// SetMountState records the state of the mount with a source. An empty state deletes the entry. The state Written never changes.
func (r *Record) SetMountState(source string, state MountState) {
	if r.Mounts == nil {
		r.Mounts = map[string]MountState{}
	}

	switch {
	case r.Mounts[source] == Written:
	case state == "":
		delete(r.Mounts, source)
	default:
		r.Mounts[source] = state
	}
}
