package images

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Transfer copies an image from one host to others. It moves no tag.
type Transfer struct {
	From  Docker
	Image *Image
	// Progress, if set, is called with the number of bytes read from the image's archive.
	Progress func(bytes int64)
}

// Receiver is a host that gets an image.
type Receiver struct {
	Docker Docker
	// SharedLayers counts the image's lowest layers that the host has already.
	SharedLayers int
	// IsClassic is Match.IsClassic.
	IsClassic bool

	// Send sets either Loaded, which is the host's verified copy, or Err.
	Loaded *Image
	Err    error
	// FirstErr says why the whole image was sent in a second attempt, if it was.
	FirstErr error
	// Bytes counts the compressed bytes that were sent.
	Bytes int64
}

// Send gives all receivers at once the layers that they lack. Docker does not document archives with missing layers,
// so a receiver gets the whole image if that fails in any way.
func (t Transfer) Send(ctx context.Context, receivers []*Receiver) {
	// Finding the layers' files can take a second export. That pays only if it keeps layers off the network.
	benefitsFromSkipping := func(r *Receiver) bool { return r.SharedLayers > 0 && (!r.Docker.Local || t.From.Export != nil) }

	var layerFiles []string
	if slices.ContainsFunc(receivers, benefitsFromSkipping) {
		layerFiles = t.From.findLayerFiles(ctx, t.Image)
	}
	t.sendOnce(ctx, receivers, layerFiles)

	var failed []*Receiver
	for _, r := range receivers {
		if r.Err != nil && ctx.Err() == nil {
			r.FirstErr = r.Err
			failed = append(failed, r)
		}
	}
	t.sendOnce(ctx, failed, nil) // without layerFiles, no layer is skipped
}

// sendOnce exports the image once, streams it to all receivers, and stores each one's result in its Receiver.
// layerFiles names the archive's file for each layer, so that shared layers can be skipped. If it is nil, all are sent.
func (t Transfer) sendOnce(ctx context.Context, receivers []*Receiver, layerFiles []string) {
	if len(receivers) == 0 {
		return
	}

	var loads sync.WaitGroup
	out := &fanOut{}
	for _, r := range receivers {
		reader, writer := io.Pipe()
		out.streams = append(out.streams, &stream{pipe: writer, unneeded: r.listUnneededFiles(layerFiles)})

		loads.Go(func() {
			defer reader.Close() //nolint:errcheck // it cannot fail
			r.Loaded, r.Err = t.loadAndVerify(ctx, r.Docker, reader)
		})
	}

	exportErr := t.exportTo(ctx, out)
	for _, s := range out.streams {
		_ = s.pipe.CloseWithError(exportErr) // it cannot fail
	}
	loads.Wait()

	for i, r := range receivers {
		r.Bytes += out.streams[i].bytes

		// A receiver that had stopped reading has failed for a reason of its own.
		exportIsToBlame := exportErr != nil && !out.streams[i].broken
		if r.Err != nil && exportIsToBlame {
			r.Err = fmt.Errorf("docker save on %s: %w", t.From.Name, exportErr)
		}
	}
}

func (t Transfer) loadAndVerify(ctx context.Context, to Docker, archive io.Reader) (*Image, error) {
	id, err := to.loadArchive(ctx, archive)
	if err != nil {
		return nil, err
	}

	loaded, err := to.Inspect(ctx, id)
	switch {
	case err != nil:
		return nil, err
	case loaded == nil || !loaded.isComplete():
		return nil, errors.New("the loaded image is incomplete")
	case !loaded.Same(t.Image):
		return nil, errors.New("the loaded image differs from the original")
	}

	return loaded, nil
}

func (t Transfer) exportTo(ctx context.Context, out *fanOut) error {
	archive, err := t.From.saveArchive(ctx, t.Image.ID, Selection{Skip: out.listUnneededFiles()})
	if err != nil {
		return err
	}
	defer archive.Close() //nolint:errcheck // read only

	return repackArchive(out, newArchiveReader(&countingReader{reader: archive, report: t.Progress}))
}

// newArchiveReader reads in large blocks. Package tar skips a file 8 kB at a time, and most layers are skipped.
func newArchiveReader(archive io.Reader) *tar.Reader {
	return tar.NewReader(bufio.NewReaderSize(archive, 256<<10))
}

func newEncoder(to io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
}

// repackArchive compresses each file of an archive into a zstd frame of its own. Any sequence of frames is a valid
// stream, so a file is compressed only once, whichever receivers need it.
func repackArchive(out *fanOut, archive *tar.Reader) error {
	encoder, err := newEncoder(out)
	if err != nil {
		return err
	}
	packed := tar.NewWriter(encoder)

	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}

		out.currentFile = header.Name
		if !out.isNeeded(header.Name) {
			continue
		}

		if err := copyFile(packed, header, archive); err != nil {
			return err
		}
		if err := encoder.Close(); err != nil { // ends the frame
			return err
		}
		encoder.Reset(out)
	}

	out.currentFile = "" // no file: all receivers need the end of the archive
	if err := packed.Close(); err != nil {
		return err
	}

	return encoder.Close()
}

func copyFile(to *tar.Writer, header *tar.Header, contents io.Reader) error {
	if err := to.WriteHeader(header); err != nil {
		return err
	}
	if _, err := io.Copy(to, contents); err != nil {
		return err
	}

	return to.Flush() // writes the file's padding now, so that it is in the file's own zstd frame
}

// stream carries an archive to one receiver.
type stream struct {
	pipe     *io.PipeWriter
	unneeded map[string]bool
	bytes    int64
	// broken is true once the receiver has stopped reading.
	broken bool
}

// fanOut writes to the streams that need the current file. A broken stream does not disturb the others.
type fanOut struct {
	streams     []*stream
	currentFile string
}

func (f *fanOut) isNeeded(file string) bool {
	return slices.ContainsFunc(f.streams, func(s *stream) bool { return !s.unneeded[file] })
}

// listUnneededFiles returns the files that no stream needs.
func (f *fanOut) listUnneededFiles() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.streams[0].unneeded)), f.isNeeded)
}

// Write implements io.Writer. It fails once all streams are broken.
func (f *fanOut) Write(data []byte) (int, error) {
	for _, s := range f.streams {
		if s.broken || s.unneeded[f.currentFile] {
			continue
		}

		n, err := s.pipe.Write(data)
		s.bytes += int64(n)
		s.broken = err != nil
	}

	hasWorkingStream := slices.ContainsFunc(f.streams, func(s *stream) bool { return !s.broken })
	if !hasWorkingStream {
		return 0, io.ErrClosedPipe
	}

	return len(data), nil
}

type countingReader struct {
	reader io.Reader
	report func(int64)
	bytes  int64
}

// Read implements io.Reader.
func (c *countingReader) Read(data []byte) (int, error) {
	n, err := c.reader.Read(data)
	c.bytes += int64(n)
	if c.report != nil {
		c.report(c.bytes)
	}

	return n, err
}
