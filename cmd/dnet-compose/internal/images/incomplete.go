package images

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// If containerd's store has already unpacked a layer, a pull does not download that layer's blob. The image then runs, but
// "docker inspect" shows neither its layers nor its settings, and "docker save" leaves the layer out. This happens after the
// host has got the same layer from a classic store, so it still has the layer as an uncompressed blob.

// errLayerMissing means that a host can run an image, but cannot send it.
var errLayerMissing = errors.New("its Docker lacks the data of a layer; remove the image there, and pull it again")

// imageConfig is an OCI image configuration.
type imageConfig struct {
	Architecture, Created string
	Config                Config
	RootFS                struct {
		DiffIDs []string `json:"diff_ids"`
	}
}

// incompleteImage is the part of an image for the only platform whose manifest and configuration the host has.
type incompleteImage struct {
	store      contentStore
	manifest   manifest
	config     imageConfig
	configFile storedFile
}

// openIncomplete reads an image that lacks blobs. Its store stays open until ctx ends.
func (d Docker) openIncomplete(ctx context.Context, image *Image) (incompleteImage, error) {
	store, index, _, err := d.openContentStore(ctx, *image.Descriptor)
	if err != nil {
		return incompleteImage{}, err
	}

	var found []incompleteImage
	for _, descriptor := range append(index.Manifests, *image.Descriptor) {
		if !slices.ContainsFunc(image.Manifests, func(m Manifest) bool { return m.ID == descriptor.Digest && m.Kind == kindImage }) {
			continue
		}
		if platform, err := store.readPlatform(ctx, descriptor); err == nil { // the host has nothing of other platforms
			found = append(found, platform)
		}
	}
	if len(found) != 1 {
		return incompleteImage{}, fmt.Errorf("the host has the image for %d platforms", len(found))
	}

	return found[0], nil
}

func (s contentStore) readPlatform(ctx context.Context, descriptor Descriptor) (out incompleteImage, err error) {
	if out.manifest, _, err = s.readManifest(ctx, descriptor); err != nil {
		return out, err
	}
	if out.manifest.Config.Size > maxManifest {
		return out, errors.New("a configuration is too large")
	}

	var text bytes.Buffer
	if err := s.openBlob(ctx, out.manifest.Config).copyTo(&text); err != nil {
		return out, err
	}
	if err := json.Unmarshal(text.Bytes(), &out.config); err != nil {
		return out, err
	}
	if len(out.config.RootFS.DiffIDs) != len(out.manifest.Layers) {
		return out, errors.New("the manifest and the configuration list different layers")
	}
	out.store, out.configFile = s, newMemoryBlob(out.manifest.Config.MediaType, text.Bytes())

	return out, nil
}

// describeIncomplete adds what Docker leaves out of an image that lacks blobs. Otherwise all such images would have the same
// fingerprint. If that fails, the image stays as it is.
func (d Docker) describeIncomplete(ctx context.Context, image *Image) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()

	if found, err := d.openIncomplete(ctx, image); err == nil {
		image.Architecture, image.Created, image.Config = found.config.Architecture, found.config.Created, found.config.Config
		image.RootFS.Layers = found.config.RootFS.DiffIDs
	}
}

// listIncompleteFiles returns the files of an archive in which each missing blob is replaced by the uncompressed layer.
func (d Docker) listIncompleteFiles(ctx context.Context, image *Image) ([]storedFile, error) {
	found, err := d.openIncomplete(ctx, image)
	if err != nil {
		return nil, err
	}

	files := []storedFile{found.configFile}
	var layers []Descriptor
	for i, layer := range found.manifest.Layers {
		if _, err := found.store.readSize(ctx, layer.Digest); err != nil {
			layer = Descriptor{MediaType: uncompressedLayer, Digest: found.config.RootFS.DiffIDs[i]}
			if layer.Size, err = found.store.readSize(ctx, layer.Digest); err != nil {
				return nil, errLayerMissing
			}
		}
		layers = append(layers, layer)
		files = append(files, found.store.openBlob(ctx, layer))
	}

	entry := archiveEntry{Config: found.configFile.name}
	for _, layer := range layers {
		entry.Layers = append(entry.Layers, blobName(layer.Digest))
	}

	return slices.Concat(files, newManifestFiles(found.configFile.Descriptor, layers), []storedFile{newJSONFile(manifestFile, []archiveEntry{entry})}), nil
}
