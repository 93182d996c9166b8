package mounted

// Query asks a host about the mounts of a project. All paths are absolute.
type Query struct {
	Project string
	// HostID is the value for Checkout.HostID. Only the deploying host needs it.
	HostID    string
	Directory string
	// Copied and Compared are the sources of mounts.
	Copied, Compared []string
	// Mounts lists the sources of the copied mounts of all services, including those that the command leaves out.
	Mounts []string
	// Data lists the paths that are left out of a tree that contains them, such as the project's writable mounts.
	Data []string
	// Writable lists all paths that must not be written.
	Writable []string

	// Listed names the copied mounts of a checkout in which only the paths in Named, and any nested Mounts, are scanned. Recorded
	// names the copied mounts of a host in which only the paths in Named and the recorded files are scanned.
	Listed, Recorded, Named []string
	// Sought lists paths whose existence is checked. The missing ones are returned in Report.Lacking.
	Sought []string
	// MountPoints lists the paths at which Docker may have created an empty file. With StopsAtData, such a file is not data.
	MountPoints []string

	// StopsAtData asks only for the entries that decide Tree.HasOnlyCopies and Tree.HasCopies. That avoids reading a whole database.
	StopsAtData bool
	// OnlyChecksums asks only for each tree's Checksum, without the paths in Data.
	OnlyChecksums bool
	// Known holds the checksums of the asking machine's own trees, by their sources.
	Known map[string]Checksums
}

// MapPaths returns the query with each path replaced. The keys of Known stay.
func (q Query) MapPaths(replace func(path string) string) Query {
	q.Directory = replace(q.Directory)

	for _, list := range []*[]string{&q.Copied, &q.Compared, &q.Mounts, &q.Data, &q.Writable, &q.Listed, &q.Recorded, &q.Named, &q.Sought, &q.MountPoints} {
		var replaced []string
		for _, path := range *list {
			replaced = append(replaced, replace(path))
		}
		*list = replaced
	}

	return q
}
