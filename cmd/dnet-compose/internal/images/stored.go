package images

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// "docker save" reads all layers of an image, even if only one is wanted. This file builds the same archive from single files of
// Docker's stores. It verifies each file against its digest, and the receiver verifies the loaded image.

// The files of an archive that are not named by their digests. containerd's store reads indexFile, and the classic store
// manifestFile.
const (
	manifestFile = "manifest.json"
	indexFile    = "index.json"
	layoutFile   = "oci-layout"
)

// archiveEntry is an image in manifestFile.
type archiveEntry struct {
	Config string
	Layers []string
}

// manifest is an OCI image manifest, or an index of manifests.
type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType,omitempty"`
	Manifests     []Descriptor `json:"manifests,omitempty"`
	Config        Descriptor   `json:"config,omitzero"`
	Layers        []Descriptor `json:"layers,omitempty"`
}

// storedFile is a file of an image's archive that can be read without the others.
type storedFile struct {
	name string
	// Descriptor has the size and the digest of the contents, which write produces.
	Descriptor
	write func(io.Writer) error
}

// blobName returns the name of a blob in an archive.
func blobName(digest string) string { return "blobs/" + strings.Replace(digest, ":", "/", 1) }

func digestOf(contents []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(contents)) }

func newBlob(descriptor Descriptor, write func(io.Writer) error) storedFile {
	return storedFile{name: blobName(descriptor.Digest), Descriptor: descriptor, write: write}
}

// newMemoryBlob returns the blob with some contents.
func newMemoryBlob(mediaType string, contents []byte) storedFile {
	descriptor := Descriptor{MediaType: mediaType, Digest: digestOf(contents), Size: int64(len(contents))}

	return newBlob(descriptor, func(to io.Writer) error {
		_, err := to.Write(contents)
		return err
	})
}

// newJSONFile returns a file that has a value as JSON.
func newJSONFile[T any](name string, value T) storedFile {
	text, _ := json.Marshal(value) // the values have only strings and numbers
	file := newMemoryBlob("", text)
	file.name = name

	return file
}

// newIndexFiles returns the files that lead from an archive to an image's root. They name no tag, so loading them moves none.
func newIndexFiles(root Descriptor) []storedFile {
	return []storedFile{
		newJSONFile(indexFile, manifest{SchemaVersion: 2, Manifests: []Descriptor{root}}),
		newJSONFile(layoutFile, map[string]string{"imageLayoutVersion": "1.0.0"}),
	}
}

// uncompressedLayer is the media type of a layer whose digest is its diff ID.
const uncompressedLayer = "application/vnd.oci.image.layer.v1.tar"

// newManifestFiles returns a new manifest for an image, and the files that lead to it.
func newManifestFiles(config Descriptor, layers []Descriptor) []storedFile {
	oci := manifest{SchemaVersion: 2, MediaType: "application/vnd.oci.image.manifest.v1+json", Config: config, Layers: layers}
	text, _ := json.Marshal(oci) // it has only strings and numbers
	root := newMemoryBlob(oci.MediaType, text)

	return append([]storedFile{root}, newIndexFiles(root.Descriptor)...)
}

// errNotStored means that an image's files cannot be read one by one. Nothing has been written then.
var errNotStored = errors.New("its files cannot be read from Docker's store")

// writeStored writes the selected files of an image's archive from Docker's store.
func (d Docker) writeStored(ctx context.Context, id string, selection Selection, packed *packer) error {
	if d.Dial == nil || d.Export != nil { // with Export, this program is not the host's agent
		return errNotStored
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	files, err := d.listStoredFiles(ctx, id, selection)
	if errors.Is(err, errLayerMissing) {
		return err
	}
	if err != nil {
		return errors.Join(errNotStored, err)
	}

	isWritten := map[string]bool{} // an image may have a layer twice
	for _, file := range files {
		if !selection.includes(file.name) || isWritten[file.name] {
			continue
		}
		isWritten[file.name] = true

		if err := packed.addFile(&tar.Header{Name: file.name, Size: file.Size, Mode: 0o444}, file.copyTo); err != nil {
			return err
		}
	}

	return nil
}

// listStoredFiles returns at least the selected files of an image's archive. They are readable until ctx ends.
func (d Docker) listStoredFiles(ctx context.Context, id string, selection Selection) ([]storedFile, error) {
	image, err := d.Inspect(ctx, id)
	switch {
	case err != nil || image == nil:
		return nil, errors.Join(err, errors.New("no such image"))
	case image.Descriptor != nil && !image.isComplete():
		return d.listIncompleteFiles(ctx, image)
	case selection.isAll(): // a second attempt asks for all files, and must not depend on this code
		return nil, errors.ErrUnsupported
	case image.Descriptor != nil:
		return d.listContentFiles(ctx, image)
	case image.isInClassicStore():
		return d.listClassicFiles(ctx, image, selection)
	default:
		return nil, errors.ErrUnsupported
	}
}

// copyTo writes the file's contents, and fails unless they have its digest.
func (f storedFile) copyTo(to io.Writer) error {
	sum := sha256.New()
	if err := f.write(io.MultiWriter(to, sum)); err != nil {
		return fmt.Errorf("read %s: %w", f.name, err)
	}
	if fmt.Sprintf("sha256:%x", sum.Sum(nil)) != f.Digest {
		return fmt.Errorf("%s does not match its digest", f.name)
	}

	return nil
}
