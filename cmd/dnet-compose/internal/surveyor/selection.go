package surveyor

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// selectFiles adds to a configuration the mounts of which the hosts get only some files, and the names of these files. s.project must
// already use the configuration found so far.
func (s *surveyor) selectFiles(ctx context.Context, found project.Configuration) project.Configuration {
	p := s.project
	copied := p.CopiedMounts(p.All())
	isCopied := len(s.fleet.ListReceivers()) > 0

	if isCopied && p.HasFiles() && len(copied) > 0 {
		for _, path := range s.fleet.ListOtherTargetsFiles(ctx) {
			onHosts, _ := mounted.Rebase(path, p.LocalPath(p.Directory()), p.Directory()) // paths outside the project are never copied
			found.Withheld = append(found.Withheld, onHosts)
		}
	}

	// A read-only mount without tracked files gets all of its files, also inside a writable one. So does a mount in found.Copied.
	selective := lists.Filter(copied, func(root string) bool {
		isWhole := root == p.Directory() && isCopied
		isTracked := slices.Contains(found.Tracked, root) || (p.IsShared(root) && s.found.Listings[root].HasTrackedFiles())
		return isWhole || (isTracked && !slices.Contains(found.Copied, root))
	})

	withOthers := lists.Filter(selective, func(root string) bool { return isCopied || !p.IsShared(root) || !s.found.Listings[root].IsKnown })
	maps.Copy(s.found.Listings, s.readListings(ctx, withOthers, true))

	for _, root := range selective {
		listing := s.found.Listings[root]
		if !listing.IsKnown && !listing.HasIgnoreFile {
			continue
		}

		// A stray file in the project's directory may be a backup or a dump, so the plan refuses it. A new file in a mount that
		// containers use in the checkout may be their data.
		names := slices.Concat(listing.Tracked, listing.Absent)
		if !listing.IsKnown || (root != p.Directory() && !s.isUsedInCheckout(root)) {
			names = append(names, listing.Undecided...)
		}
		if !p.IsShared(root) {
			names = append(names, s.listIgnoredMountPoints(root)...)
		}

		found.Listed = append(found.Listed, root)
		found.Named = append(found.Named, joinAll(root, names)...)
	}

	return found
}

// listIgnoredMountPoints returns the directories in a read-only mount on which a service mounts something else, as it often does with
// node_modules. Docker cannot create them there.
func (s *surveyor) listIgnoredMountPoints(root string) (names []string) {
	p := s.project

	for _, service := range p.Services {
		for _, outer := range service.Volumes {
			for _, inner := range service.Volumes {
				name, isInside := mounted.Rebase(inner.Target, filepath.Clean(outer.Target), ".")
				isDirectory := p.SourcePath(inner) == "" || !s.found.Listings[p.SourcePath(inner)].IsFile
				if p.SourcePath(outer) == root && isInside && isDirectory {
					names = append(names, name+"/"+mounted.TemporaryPrefix) // no file has this name, so only a directory is described
				}
			}
		}
	}

	return names
}

func joinAll(root string, names []string) []string {
	return lists.Map(names, func(name string) string { return filepath.Join(root, name) })
}
