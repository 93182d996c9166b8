package images

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"

	"github.com/vbatts/tar-split/tar/asm"
	"github.com/vbatts/tar-split/tar/storage"
)

// Docker's classic store has no API for single layers. It keeps each layer's files unpacked, along with the rest of the layer's
// archive in the format of tar-split. Only root can read them.

// layerDirectories has the directory of a layer's files below Docker's root, by storage driver. %s stands for the layer's cache ID.
var layerDirectories = map[string]string{"overlay2": "overlay2/%s/diff", "vfs": "vfs/dir/%s"}

// isInClassicStore reports whether the image is known to be in the classic store.
func (i *Image) isInClassicStore() bool { return layerDirectories[i.GraphDriver.Name] != "" }

// classicStore is Docker's root directory.
type classicStore struct {
	files  *os.Root
	driver string
}

// listClassicFiles returns the selected files of an image's archive in the classic store.
func (d Docker) listClassicFiles(ctx context.Context, image *Image, selection Selection) ([]storedFile, error) {
	store, err := d.openClassicStore(ctx, image.GraphDriver.Name)
	if err != nil {
		return nil, err
	}

	text, err := store.files.ReadFile(store.metadataPath("imagedb/content", image.ID))
	if err != nil {
		return nil, err
	}
	config := newMemoryBlob("application/vnd.oci.image.config.v1+json", text)
	if config.Digest != image.ID {
		return nil, errors.New("the stored configuration is another image's")
	}

	files := []storedFile{config}
	entry := archiveEntry{Config: config.name}
	needsManifest := selection.includes(indexFile) // it has the sizes of all layers, which take some time to add up

	var chainID string
	var layers []Descriptor
	for _, diffID := range image.RootFS.Layers {
		chainID = extendChain(chainID, diffID)
		entry.Layers = append(entry.Layers, blobName(diffID))
		if !needsManifest && !selection.includes(blobName(diffID)) {
			continue
		}

		layer, err := store.openLayer(chainID, diffID)
		if err != nil {
			return nil, err
		}
		files = append(files, layer)
		layers = append(layers, layer.Descriptor)
	}

	if needsManifest {
		files = append(files, newManifestFiles(config.Descriptor, layers)...)
	}

	return append(files, newJSONFile(manifestFile, []archiveEntry{entry})), nil
}

// openClassicStore opens Docker's root directory until ctx ends.
func (d Docker) openClassicStore(ctx context.Context, driver string) (classicStore, error) {
	text, err := d.call(ctx, http.MethodGet, "/info")
	if err != nil {
		return classicStore{}, err
	}

	var info struct{ DockerRootDir string }
	if err := json.Unmarshal(text, &info); err != nil {
		return classicStore{}, err
	}

	root, err := os.OpenRoot(info.DockerRootDir)
	if err != nil {
		return classicStore{}, err
	}
	context.AfterFunc(ctx, func() { _ = root.Close() })

	return classicStore{files: root, driver: driver}, nil
}

// extendChain returns the chain ID of a layer on top of the layers with the chain ID parent, which is empty for the lowest layer.
func extendChain(parent, diffID string) string {
	if parent == "" {
		return diffID
	}

	return digestOf([]byte(parent + " " + diffID))
}

func (s classicStore) metadataPath(database, digest string) string {
	return path.Join("image", s.driver, database, strings.Replace(digest, ":", "/", 1))
}

// openLayer returns the uncompressed archive of a layer.
func (s classicStore) openLayer(chainID, diffID string) (storedFile, error) {
	metadata := s.metadataPath("layerdb", chainID)

	cacheID, err := s.files.ReadFile(metadata + "/cache-id")
	if err != nil {
		return storedFile{}, err
	}
	unpacked := layerFiles{files: s.files, directory: fmt.Sprintf(layerDirectories[s.driver], cacheID)}

	layer := Descriptor{MediaType: uncompressedLayer, Digest: diffID}
	err = s.readTarSplit(metadata, func(entries storage.Unpacker) (err error) {
		layer.Size, err = measureArchive(entries)
		return err
	})

	return newBlob(layer, func(to io.Writer) error {
		return s.readTarSplit(metadata, func(entries storage.Unpacker) error { return asm.WriteOutputTarStream(unpacked, entries, to) })
	}), err
}

// readTarSplit calls read with the entries of the layer whose metadata is in a directory.
func (s classicStore) readTarSplit(metadata string, read func(storage.Unpacker) error) error {
	file, err := s.files.Open(metadata + "/tar-split.json.gz")
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // read only

	text, err := gzip.NewReader(file)
	if err != nil {
		return err
	}

	return read(storage.NewJSONUnpacker(text))
}

// measureArchive returns the size of the archive that consists of some entries.
func measureArchive(entries storage.Unpacker) (size int64, _ error) {
	for {
		entry, err := entries.Next()
		switch {
		case errors.Is(err, io.EOF):
			return size, nil
		case err != nil:
			return 0, err
		case entry.Type == storage.FileType:
			size += entry.Size
		default: // a header, or padding
			size += int64(len(entry.Payload))
		}
	}
}

// layerFiles is the directory with the files of a layer. It is no fs.FS, which would refuse a name that is not UTF-8.
type layerFiles struct {
	files     *os.Root
	directory string
}

// Get implements storage.FileGetter.
func (l layerFiles) Get(name string) (io.ReadCloser, error) {
	return l.files.Open(l.directory + path.Clean("/"+name))
}
