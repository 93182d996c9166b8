package images

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Output is one destination of an image's archive, which it gets compressed with zstd.
type Output struct {
	Selection Selection
	Writer    io.Writer

	// isBroken is true once a write has failed.
	isBroken bool
}

// errNoOutput ends an export all of whose outputs have failed. Each has a reason of its own.
var errNoOutput = errors.New("no receiver is left")

// selectForAll returns a selection with the files that any of the outputs needs.
func selectForAll(outputs []*Output) Selection {
	if len(outputs) == 1 {
		return outputs[0].Selection
	}

	isNeeded := func(file string) bool {
		return slices.ContainsFunc(outputs, func(o *Output) bool { return o.Selection.includes(file) })
	}
	return Selection{Skip: slices.DeleteFunc(slices.Clone(outputs[0].Selection.Skip), isNeeded)}
}

// fanOut writes to the outputs that need the current file. A broken output does not disturb the others.
type fanOut struct {
	all, current []*Output
}

// Write implements io.Writer. It fails once all outputs are broken.
func (f *fanOut) Write(data []byte) (int, error) {
	for _, o := range f.current {
		if !o.isBroken {
			_, err := o.Writer.Write(data)
			o.isBroken = err != nil
		}
	}

	if !slices.ContainsFunc(f.all, func(o *Output) bool { return !o.isBroken }) {
		return 0, errNoOutput
	}
	return len(data), nil
}

// packer writes an archive to several outputs. Each file gets zstd frames of its own. Any sequence of frames is a valid
// stream, so a file is compressed only once, whichever outputs need it. A file that is already compressed is only framed.
type packer struct {
	out     *fanOut
	archive *tar.Writer
	encoder *zstd.Encoder
	// frame is the open frame: the encoder, or a rawFrame.
	frame io.WriteCloser
	// progress, if set, is called with written, which counts the bytes of the files.
	progress func(bytes int64)
	written  int64
}

func newPacker(outputs []*Output, progress func(bytes int64)) (*packer, error) {
	p := &packer{out: &fanOut{all: outputs}, progress: progress}
	p.archive = tar.NewWriter(writerFunc(func(data []byte) (int, error) { return p.frame.Write(data) }))

	var err error
	p.encoder, err = zstd.NewWriter(p.out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	p.frame = p.encoder

	return p, err
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(data []byte) (int, error) { return f(data) }

// addFile adds the file whose contents write produces. It does not call write if no output needs the file.
func (p *packer) addFile(header *tar.Header, write func(io.Writer) error) error {
	p.out.current = slices.DeleteFunc(slices.Clone(p.out.all), func(o *Output) bool { return !o.Selection.includes(header.Name) })
	if len(p.out.current) == 0 {
		return nil
	}
	if err := p.archive.WriteHeader(header); err != nil {
		return err
	}

	start := p.written
	err := write(writerFunc(func(data []byte) (int, error) {
		if p.written == start && isCompressed(data) {
			if err := p.beginRawFrame(); err != nil {
				return 0, err
			}
		}
		return p.writeContents(data)
	}))
	if err != nil {
		return err
	}

	if err := p.archive.Flush(); err != nil { // writes the padding into the file's own frame
		return err
	}
	return p.endFrame()
}

func (p *packer) writeContents(data []byte) (int, error) {
	n, err := p.archive.Write(data)
	p.written += int64(n)
	if p.progress != nil {
		p.progress(p.written)
	}

	return n, err
}

func (p *packer) beginRawFrame() error {
	if err := p.endFrame(); err != nil {
		return err
	}

	p.frame = newRawFrame(p.out)
	return nil
}

func (p *packer) endFrame() error {
	err := p.frame.Close()
	p.encoder.Reset(p.out)
	p.frame = p.encoder

	return err
}

// addArchive adds the files of an uncompressed archive.
func (p *packer) addArchive(from io.Reader) error {
	for archive := newArchiveReader(from); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		err = p.addFile(header, func(to io.Writer) error {
			_, err := io.Copy(to, archive)
			return err
		})
		if err != nil {
			return err
		}
	}
}

// finish writes the end of the archive to all outputs.
func (p *packer) finish() error {
	p.out.current = p.out.all
	if err := p.archive.Close(); err != nil {
		return err
	}

	return p.endFrame()
}

// newArchiveReader reads in large blocks. Package tar skips a file 8 kB at a time, and most layers are skipped.
func newArchiveReader(archive io.Reader) *tar.Reader {
	return tar.NewReader(bufio.NewReaderSize(archive, 256<<10))
}

// isCompressed reports whether a file begins with the magic number of gzip (RFC 1952) or zstd (RFC 8878).
func isCompressed(start []byte) bool {
	return bytes.HasPrefix(start, []byte{0x1f, 0x8b, 8}) || bytes.HasPrefix(start, []byte(zstdMagic))
}

// These constants describe a zstd frame of raw blocks (RFC 8878 section 3.1.1), for which the encoder has no option.
const (
	zstdMagic = "\x28\xb5\x2f\xfd"
	// rawFrameHeader declares neither a size nor a checksum, and a window of maxRawBlock.
	rawFrameHeader = zstdMagic + "\x00\x38"
	maxRawBlock    = 128 << 10
	blockHeader    = 3
)

// rawFrame writes a zstd frame without compressing its contents.
type rawFrame struct {
	to io.Writer
	// pending has any frame header, room for a block's header at the offset start, and the block's contents.
	pending []byte
	start   int
}

func newRawFrame(to io.Writer) *rawFrame {
	pending := append(make([]byte, 0, len(rawFrameHeader)+blockHeader+maxRawBlock), rawFrameHeader...)
	return &rawFrame{to: to, pending: pending[:len(pending)+blockHeader], start: len(pending)}
}

func (f *rawFrame) blockSize() int { return len(f.pending) - f.start - blockHeader }

// Write implements io.Writer.
func (f *rawFrame) Write(data []byte) (written int, _ error) {
	for written < len(data) {
		if f.blockSize() == maxRawBlock {
			if err := f.writeBlock(0); err != nil {
				return written, err
			}
		}

		n := min(len(data)-written, maxRawBlock-f.blockSize())
		f.pending = append(f.pending, data[written:written+n]...)
		written += n
	}

	return written, nil
}

// Close implements io.Closer. It writes the last block.
func (f *rawFrame) Close() error {
	const lastBlock = 1
	return f.writeBlock(lastBlock)
}

func (f *rawFrame) writeBlock(flags int) error {
	header := f.blockSize()<<3 | flags
	copy(f.pending[f.start:], []byte{byte(header), byte(header >> 8), byte(header >> 16)})

	_, err := f.to.Write(f.pending)
	f.pending, f.start = f.pending[:blockHeader], 0

	return err
}
