package images

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
)

const layerSize = 300_000

func imageWithLayers(layers ...string) *Image {
	image := &Image{ID: "id"}
	image.RootFS.Layers = layers

	return image
}

func replyWith(body io.Reader) *http.Response { return &http.Response{Body: io.NopCloser(body)} }

func copyFile(to *tar.Writer, header *tar.Header, contents io.Reader) error {
	if err := to.WriteHeader(header); err != nil {
		return err
	}
	_, err := io.Copy(to, contents)

	return err
}

// containerdArchive returns an archive whose layers a, b and a again have the files A and B.
func containerdArchive(t *testing.T) []byte {
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)

	for _, file := range []struct{ name, text string }{
		{name: "A", text: strings.Repeat("a", layerSize)},
		{name: "B", text: strings.Repeat("b", layerSize)},
		{name: "manifest.json", text: `[{"Layers": ["A", "B", "A"]}]`},
	} {
		header := &tar.Header{Name: file.name, Size: int64(len(file.text))}
		if err := copyFile(writer, header, strings.NewReader(file.text)); err != nil {
			t.Fatal(err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}

	return archive.Bytes()
}

func newTransfer(open func() io.Reader) Transfer {
	image := imageWithLayers("a", "b", "a")
	image.Descriptor = &Descriptor{}
	save := func(context.Context, string, string, io.Reader) (*http.Response, error) {
		return replyWith(open()), nil
	}

	return Transfer{From: Docker{Name: "sender", Request: save}, Image: image}
}

// fakeReceiver is a Docker that notes the files that it loads.
type fakeReceiver struct {
	// results are the images that the loads produce, in turn. Without one, a load fails before it has read anything.
	results []*Image
	loaded  *Image
	files   []string
}

func (f *fakeReceiver) serve(_ context.Context, method, _ string, body io.Reader) (*http.Response, error) {
	if method == http.MethodGet {
		text, err := json.Marshal(f.loaded)
		return replyWith(bytes.NewReader(text)), err
	}
	if len(f.results) == 0 {
		return nil, errors.New("no space left")
	}
	f.loaded = f.results[0]
	f.results = f.results[1:]

	decoder, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()

	archive := tar.NewReader(decoder)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return replyWith(strings.NewReader(`{"stream": "Loaded image ID: id\n"}`)), nil
		}
		if err != nil {
			return nil, err
		}
		f.files = append(f.files, strings.TrimSuffix(header.Name, ".json"))
	}
}

// All receivers take part in one transfer, so that a failing one could disturb the others.
func TestSend(t *testing.T) {
	good := imageWithLayers("a", "b", "a")
	other := imageWithLayers("a", "b")
	incomplete := imageWithLayers("a", "b", "a")
	incomplete.Manifests = []Manifest{{Kind: "image"}, {Kind: "attestation", Available: true}}

	tests := []struct {
		name         string
		shared       int
		results      []*Image
		files, fails string
	}{
		{name: "a full disk", fails: "no space left"},
		{name: "a new host", results: []*Image{good}, files: "A B manifest"},
		{name: "a layer that occurs again", shared: 2, results: []*Image{good}, files: "A manifest"},
		{name: "only new settings", shared: 3, results: []*Image{good}, files: "manifest"},
		{name: "missing blobs", shared: 3, results: []*Image{incomplete, good}, files: "manifest A B manifest"},
		{name: "another image", shared: 3, results: []*Image{other, other}, files: "manifest A B manifest", fails: "differs"},
	}

	var fakes []*fakeReceiver
	var receivers []*Receiver
	for _, test := range tests {
		fake := &fakeReceiver{results: test.results}
		fakes = append(fakes, fake)
		receivers = append(receivers, &Receiver{Docker: Docker{Request: fake.serve}, SharedLayers: test.shared})
	}

	archive := containerdArchive(t)
	newTransfer(func() io.Reader { return bytes.NewReader(archive) }).Send(t.Context(), receivers)

	for i, test := range tests {
		r := receivers[i]
		if got := strings.Join(fakes[i].files, " "); got != test.files {
			t.Errorf("%s: got the files %q, want %q", test.name, got, test.files)
		}
		if (r.Err == nil) != (test.fails == "") || (r.Err != nil && !strings.Contains(r.Err.Error(), test.fails)) {
			t.Errorf("%s: got the error %v, want %q", test.name, r.Err, test.fails)
		}
		if r.Err == nil && (r.Bytes == 0 || r.Bytes > layerSize/10) {
			t.Errorf("%s: %d bytes were sent", test.name, r.Bytes)
		}
	}
}

func TestSendBlamesAFailingSender(t *testing.T) {
	archive := containerdArchive(t)
	transfer := newTransfer(func() io.Reader {
		return io.MultiReader(bytes.NewReader(archive[:layerSize]), iotest.ErrReader(errors.New("cut")))
	})

	fake := &fakeReceiver{results: []*Image{transfer.Image, transfer.Image}}
	receiver := &Receiver{Docker: Docker{Request: fake.serve}}
	transfer.Send(t.Context(), []*Receiver{receiver})

	if receiver.Err == nil || receiver.Err.Error() != "docker save on sender: cut" {
		t.Errorf("got the error %v", receiver.Err)
	}
}

func TestLayerCountsOnlyOnTheSameParents(t *testing.T) {
	if got := countSharedLayers([]string{"a", "b", "c"}, []string{"a", "x", "c", "d"}); got != 1 {
		t.Errorf("%d layers are shared, want 1", got)
	}
}
