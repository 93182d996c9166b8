package images

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Selection says which files of an image's archive are wanted. Its zero value selects all.
type Selection struct {
	// Skip lists the files to leave out. If Only is not empty, all files but that one are left out.
	Skip []string
	Only string
}

func (s Selection) includes(file string) bool {
	return !slices.Contains(s.Skip, file) && (s.Only == "" || s.Only == file)
}

// WriteSelection writes an archive with the selected files of an image, compressed with zstd. It runs on the image's
// own host, so that only those files cross the network.
func (d Docker) WriteSelection(ctx context.Context, id string, selection Selection, to io.Writer) error {
	whole, err := d.saveWholeArchive(ctx, id)
	if err != nil {
		return err
	}
	defer whole.Close() //nolint:errcheck // read only

	encoder, err := newEncoder(to)
	if err != nil {
		return err
	}
	archive := newArchiveReader(whole)
	packed := tar.NewWriter(encoder)

	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return errors.Join(packed.Close(), encoder.Close())
		}
		if err == nil && selection.includes(header.Name) {
			err = copyFile(packed, header, archive)
		}
		if err != nil {
			return err
		}
	}
}

// saveArchive returns an image's archive with at least the selected files. A host that cannot filter it sends all.
func (d Docker) saveArchive(ctx context.Context, id string, selection Selection) (io.ReadCloser, error) {
	if d.Export != nil {
		archive, err := d.openExport(ctx, id, selection)
		if !errors.Is(err, errors.ErrUnsupported) {
			return archive, err
		}
	}

	return d.saveWholeArchive(ctx, id)
}

// export is the decompressed output of a running Docker.Export.
type export struct {
	*zstd.Decoder
	// stop ends that call, and waits for it.
	stop func()
}

// Close implements io.Closer.
func (e export) Close() error {
	e.stop()
	e.Decoder.Close()

	return nil
}

// openExport starts d.Export, and waits for its first bytes or its error.
func (d Docker) openExport(ctx context.Context, id string, selection Selection) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	reader, writer := io.Pipe()
	ended := make(chan struct{})

	go func() {
		defer close(ended)
		_ = writer.CloseWithError(d.Export(ctx, id, selection, writer)) // it cannot fail
	}()
	stop := func() {
		cancel()
		_ = reader.Close() // it cannot fail
		<-ended
	}

	compressed := bufio.NewReader(reader)
	if _, err := compressed.Peek(1); err != nil {
		stop()
		return nil, err
	}

	decoder, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1))
	if err != nil {
		stop()
		return nil, err
	}

	return export{Decoder: decoder, stop: stop}, nil
}

// EstimateMissing returns an upper bound for the uncompressed size of an image without its lowest sharedLayers layers.
func (d Docker) EstimateMissing(ctx context.Context, image *Image, sharedLayers int) int64 {
	var history []struct{ Size int64 }
	text, err := d.call(ctx, http.MethodGet, imagePath(image.ID)+"/history")
	if err != nil || json.Unmarshal(text, &history) != nil {
		return image.Size
	}

	// The newest step comes first. A step of size 0 may have no layer, so it does not count as one.
	var size int64
	missing := len(image.RootFS.Layers) - sharedLayers
	for _, step := range history {
		if missing > 0 && step.Size > 0 {
			size += step.Size
			missing--
		}
	}

	return size
}
