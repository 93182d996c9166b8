package images

import (
	"archive/tar"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
)

// maxSearched bounds the images that Search inspects on a host.
const maxSearched = 200

// manifestFile is the file in an image's archive that lists the files of its layers.
const manifestFile = "manifest.json"

// Match says how much of an image a host has.
type Match struct {
	// Image is the host's own copy, under any tag or none, or nil.
	Image *Image
	// Layers counts the image's lowest layers that the host has. A layer counts only on top of the same parents.
	Layers int
}

// Search looks for an image, and for its layers, among the host's images. name is the tag that it is meant for.
// Search ignores errors, whose only effect is that more is sent.
func (d Docker) Search(ctx context.Context, want *Image, name string) Match {
	list, _ := d.listImages(ctx)
	repository := Repository(name)

	// Only maxSearched images are inspected, so those with the same repository or build time go first.
	var likely, others []string
	for _, entry := range list {
		isRelated := slices.ContainsFunc(entry.RepoTags, func(tag string) bool { return Repository(tag) == repository })
		if isRelated || entry.Created == want.CreatedAt().Unix() {
			likely = append(likely, entry.ID)
		} else {
			others = append(others, entry.ID)
		}
	}

	ids := slices.Concat(likely, others)
	found, _ := d.InspectAll(ctx, ids[:min(len(ids), maxSearched)])

	var match Match
	for _, image := range found {
		if image == nil || !image.isComplete() { // it could not be inspected, or the host lacks some of its layers
			continue
		}

		match.Layers = max(match.Layers, countSharedLayers(want.RootFS.Layers, image.RootFS.Layers))
		if image.Same(want) {
			match.Image = image
			break
		}
	}

	return match
}

func countSharedLayers(one, other []string) int {
	count := 0
	for count < min(len(one), len(other)) && one[count] == other[count] {
		count++
	}

	return count
}

// findLayerFiles returns the file of each layer in the image's archive, or nil if they are unknown.
func (d Docker) findLayerFiles(ctx context.Context, image *Image) []string {
	if image.Descriptor == nil { // Docker's classic store puts the layer sha256:X into blobs/sha256/X
		var files []string
		for _, layer := range image.RootFS.Layers {
			files = append(files, "blobs/"+strings.Replace(layer, ":", "/", 1))
		}

		return files
	}

	// containerd names a layer by the digest of its compressed form, which only the end of the archive tells.
	archive, err := d.saveArchive(ctx, image.ID, Selection{Only: manifestFile})
	if err != nil {
		return nil
	}
	defer archive.Close() //nolint:errcheck // read only

	files := readLayerFiles(newArchiveReader(archive))
	if len(files) != len(image.RootFS.Layers) {
		return nil
	}

	return files
}

// readLayerFiles returns the layers' file names from an archive's manifest.json. It returns nil if that is unreadable,
// or does not describe exactly one image.
func readLayerFiles(archive *tar.Reader) []string {
	for {
		header, err := archive.Next()
		if err != nil {
			return nil
		}
		if header.Name != manifestFile {
			continue
		}

		var manifests []struct{ Layers []string }
		err = json.NewDecoder(io.LimitReader(archive, maxAnswer)).Decode(&manifests)
		if err != nil || len(manifests) != 1 {
			return nil
		}

		return manifests[0].Layers
	}
}

// unneededFiles returns the set of files that need not be sent to a host that already has the first sharedLayers
// layers. layerFiles has the file of each layer, the lowest first.
func unneededFiles(layerFiles []string, sharedLayers int) map[string]bool {
	unneeded := map[string]bool{}
	for i, file := range layerFiles {
		unneeded[file] = i < sharedLayers // a layer may occur again higher up, and its last use decides
	}

	return unneeded
}
