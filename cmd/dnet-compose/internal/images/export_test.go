package images

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
)

// TestSendFromFilteringHost counts how often the whole archive leaves its host, and checks what is selected instead.
func TestSendFromFilteringHost(t *testing.T) {
	archive := containerdArchive(t)

	for name, test := range map[string]struct {
		// shared has each receiver's SharedLayers.
		shared []int
		cuts   bool
		// exported and received list the files of each export, and those of the first receiver.
		exported, received string
	}{
		"a first image":   {shared: []int{0}, exported: "A B manifest;", received: "A B manifest"},
		"a release":       {shared: []int{2}, exported: "manifest;A manifest;", received: "A manifest"},
		"a new host":      {shared: []int{2, 0}, exported: "manifest;A B manifest;", received: "A manifest"},
		"a broken export": {shared: []int{0}, cuts: true},
	} {
		t.Run(name, func(t *testing.T) {
			var exported string
			var downloads int

			onHost := newTransfer(func() io.Reader {
				if test.cuts {
					return io.MultiReader(bytes.NewReader(archive[:layerSize]), iotest.ErrReader(errors.New("disk error")))
				}
				return bytes.NewReader(archive)
			})
			transfer := newTransfer(func() io.Reader {
				downloads++
				return bytes.NewReader(archive)
			})
			transfer.From.Export = func(ctx context.Context, id string, selection Selection, to io.Writer) error {
				var sent bytes.Buffer
				err := onHost.From.WriteSelection(ctx, id, selection, &sent)
				if err == nil {
					exported += listFiles(t, sent.Bytes()) + ";"
				}
				_, _ = to.Write(sent.Bytes()) // the reader may have all that it needs

				return err
			}

			var fakes []*fakeReceiver
			var receivers []*Receiver
			for i, shared := range test.shared {
				fakes = append(fakes, &fakeReceiver{results: []*Image{transfer.Image, transfer.Image}})
				receivers = append(receivers, &Receiver{Docker: Docker{Request: fakes[i].serve}, SharedLayers: shared})
			}
			transfer.Send(t.Context(), receivers)

			if err := receivers[0].Err; test.cuts != (err != nil) || (test.cuts && !strings.Contains(err.Error(), "disk error")) {
				t.Fatalf("the transfer ends with %v", err)
			}
			received := strings.Join(fakes[0].files, " ")
			if !test.cuts && (exported != test.exported || received != test.received || downloads > 0) {
				t.Errorf("exported %q, received %q, and downloaded all %d times", exported, received, downloads)
			}
		})
	}
}

// listFiles returns the names in a compressed archive.
func listFiles(t *testing.T, archive []byte) string {
	reader := &fakeReceiver{results: []*Image{nil}}
	if _, err := (Docker{Request: reader.serve}).loadArchive(t.Context(), bytes.NewReader(archive)); err != nil {
		t.Error(err)
	}

	return strings.Join(reader.files, " ")
}

func TestEstimateMissing(t *testing.T) {
	history := func(context.Context, string, string, io.Reader) (*http.Response, error) {
		return replyWith(strings.NewReader(`[{"Size": 0}, {"Size": 1}, {"Size": 0}, {"Size": 20}, {"Size": 300}]`)), nil
	}

	for shared, want := range []int64{321, 21, 1, 0} {
		if got := (Docker{Request: history}).ReadLayerSizes(t.Context(), imageWithLayers("a", "b", "c")).EstimateMissing(shared); got != want {
			t.Errorf("with %d shared layers: got %d, want %d", shared, got, want)
		}
	}
}
