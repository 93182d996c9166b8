package images

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// fakeCluster connects the two ends of each stream.
type fakeCluster struct {
	mu      sync.Mutex
	waiting map[string]net.Conn
	// cutOff is the ID of a host that no stream reaches.
	cutOff string
}

func (c *fakeCluster) newPeer(id string, onHost Docker) *Peer {
	open := func(_ context.Context, s Stream) (io.ReadWriteCloser, error) {
		c.mu.Lock()
		defer c.mu.Unlock()

		if id == c.cutOff || s.Host == c.cutOff {
			return nil, errors.New("connection refused")
		}
		if conn := c.waiting[s.Ticket]; conn != nil {
			return conn, nil
		}
		one, other := net.Pipe()
		c.waiting[s.Ticket] = other
		return one, nil
	}

	return &Peer{
		HostID: id,
		Push: func(ctx context.Context, image string, targets []Target, progress func(int64)) error {
			return onHost.Push(ctx, image, targets, open, progress)
		},
		Load: func(ctx context.Context, from Stream) (Loaded, error) {
			conn, err := open(ctx, from)
			if err != nil {
				return Loaded{}, err
			}
			defer conn.Close() //nolint:errcheck // it cannot fail

			return onHost.LoadFrom(ctx, conn), nil
		},
	}
}

func TestSendDirectly(t *testing.T) {
	archive, exports := containerdArchive(t), 0
	cluster := &fakeCluster{waiting: map[string]net.Conn{}, cutOff: "cut off"}
	transfer := newTransfer(func() io.Reader {
		exports++
		return bytes.NewReader(archive)
	})
	transfer.From.Peer = cluster.newPeer("sender", transfer.From)

	var relayed []string
	transfer.Relaying = func(receivers []*Receiver) {
		for _, r := range receivers {
			relayed = append(relayed, r.Docker.Name)
		}
	}

	tests := []struct {
		name   string
		shared int
		files  string
	}{
		{"a new host", 0, "A B manifest"}, {"a release", 2, "A manifest"}, {"cut off", 2, "A manifest"}, {"an older host", 2, "A manifest"},
	}
	var fakes []*fakeReceiver
	var receivers []*Receiver
	for _, test := range tests {
		fake := &fakeReceiver{results: []*Image{transfer.Image}}
		docker := Docker{Name: test.name, Request: fake.serve}
		if test.name != "an older host" {
			docker.Peer = cluster.newPeer(test.name, docker)
		}
		fakes, receivers = append(fakes, fake), append(receivers, &Receiver{Docker: docker, SharedLayers: test.shared})
	}
	transfer.Send(t.Context(), receivers)

	for i, test := range tests {
		if got, r := strings.Join(fakes[i].files, " "), receivers[i]; got != test.files || r.Err != nil || r.Loaded == nil || r.Bytes == 0 {
			t.Errorf("%s: got the files %q in %d bytes and the error %v, want %q", test.name, got, r.Bytes, r.Err, test.files)
		}
	}
	if got := strings.Join(relayed, ", "); got != "an older host, cut off" || exports != 3 {
		t.Errorf("relayed to %q, with %d exports; want one each for the manifest, the direct hosts and the others", got, exports)
	}
}

// A compressed layer arrives as it is, in whatever pieces it is read.
func TestCompressedFileIsOnlyFramed(t *testing.T) {
	for _, size := range []int{3, maxRawBlock - 1, maxRawBlock, 2*maxRawBlock + 1} {
		contents := append([]byte{0x1f, 0x8b, 8}, make([]byte, size-3)...)

		var stream bytes.Buffer
		packed, err := newPacker([]*Output{{Writer: &stream}}, nil)
		for _, name := range []string{"first", "second"} {
			err = errors.Join(err, packed.addFile(&tar.Header{Name: name, Size: int64(size)}, newMemoryBlob("", contents).copyTo))
		}
		if err := errors.Join(err, packed.finish()); err != nil || stream.Len() < 2*size {
			t.Fatalf("two files of %d bytes are packed into %d: %v", size, stream.Len(), err)
		}

		decoder, _ := zstd.NewReader(&stream, zstd.WithDecoderConcurrency(1))
		archive := tar.NewReader(decoder)
		for range 2 {
			_, headerErr := archive.Next()
			if got, err := io.ReadAll(archive); errors.Join(headerErr, err) != nil || !bytes.Equal(got, contents) {
				t.Errorf("a file of %d bytes arrives with %d: %v", size, len(got), errors.Join(headerErr, err))
			}
		}
		decoder.Close()
	}
}
