package images

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/vbatts/tar-split/tar/asm"
	"github.com/vbatts/tar-split/tar/storage"
	"google.golang.org/protobuf/encoding/protowire"
)

// storedImage is a Docker with one image: a large base layer, and a small layer on top.
type storedImage struct {
	t         *testing.T
	image     Image
	base, top []byte
	// blobs is containerd's store, and root the directory of the classic one.
	blobs map[string][]byte
	root  string
	// refusesGRPC makes it answer the upgrade with an error.
	refusesGRPC bool
	// needsNoUpgrade makes it serve HTTP/2 on its socket, and no upgrade.
	needsNoUpgrade bool

	saves, requests int
	blobBytes       atomic.Int64
}

func (s *storedImage) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *storedImage) newLayer(name string, size int) []byte {
	contents := make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{}).Read(contents)
	s.check(err)

	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	s.check(errors.Join(copyFile(archive, &tar.Header{Name: "./" + name, Size: int64(size)}, bytes.NewReader(contents)), archive.Close()))

	return layer.Bytes()
}

func newStoredImage(t *testing.T, baseSize int) *storedImage {
	s := &storedImage{t: t, blobs: map[string][]byte{}}
	s.base = s.newLayer("base", baseSize)
	s.top = s.newLayer("top\xff", 100_000) // a file name need not be UTF-8
	s.image.RootFS.Layers = []string{digestOf(s.base), digestOf(s.top)}

	return s
}

func (s *storedImage) addBlob(contents []byte) Descriptor {
	s.blobs[digestOf(contents)] = contents

	return Descriptor{Digest: digestOf(contents), Size: int64(len(contents))}
}

func (s *storedImage) addManifest(m manifest) Descriptor {
	text, err := json.Marshal(m)
	s.check(err)

	return s.addBlob(text)
}

// putInContainerd stores the image with an attestation, and with a platform that the host lacks.
func (s *storedImage) putInContainerd() {
	own := s.addManifest(manifest{Config: s.addBlob([]byte("config")), Layers: []Descriptor{s.addBlob(s.base), s.addBlob(s.top)}})
	attestation := s.addManifest(manifest{Config: s.addBlob([]byte("{}")), Layers: []Descriptor{s.addBlob([]byte("provenance"))}})
	absent := Descriptor{Digest: digestOf([]byte("another platform"))}

	s.image.Descriptor = new(s.addManifest(manifest{Manifests: []Descriptor{absent, own, attestation}}))
	s.image.Manifests = []Manifest{
		{ID: absent.Digest, Kind: kindImage}, {ID: own.Digest, Kind: kindImage, Available: true}, {ID: attestation.Digest, Available: true},
	}
}

func (s *storedImage) writeInRoot(name string, contents []byte) {
	path := filepath.Join(s.root, strings.Replace(name, ":", "/", 1))
	s.check(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, contents, 0o600)))
}

func (s *storedImage) putInClassicStore() {
	s.root = s.t.TempDir()
	s.image.GraphDriver.Name = "overlay2"
	s.image.ID = digestOf([]byte("config"))
	s.writeInRoot("image/overlay2/imagedb/content/"+s.image.ID, []byte("config"))

	chainIDs := []string{digestOf(s.base), digestOf([]byte(digestOf(s.base) + " " + digestOf(s.top)))}
	for i, layer := range [][]byte{s.base, s.top} {
		var split bytes.Buffer
		compressor := gzip.NewWriter(&split)
		stream, done, err := asm.NewInputTarStreamWithDone(bytes.NewReader(layer), storage.NewJSONPacker(compressor), nil)
		s.check(err)

		archive := tar.NewReader(stream)
		header, err := archive.Next()
		s.check(err)
		contents, err := io.ReadAll(archive)
		s.check(err)
		_, err = io.Copy(io.Discard, stream)
		s.check(errors.Join(err, <-done, compressor.Close()))

		s.writeInRoot(fmt.Sprintf("overlay2/cache%d/diff/%s", i, header.Name), contents)
		s.writeInRoot("image/overlay2/layerdb/"+chainIDs[i]+"/cache-id", fmt.Append(nil, "cache", i))
		s.writeInRoot("image/overlay2/layerdb/"+chainIDs[i]+"/tar-split.json.gz", split.Bytes())
	}
}

func (s *storedImage) request(_ context.Context, _, path string, _ io.Reader) (*http.Response, error) {
	s.requests++

	var reply any = s.image
	switch {
	case path == "/info":
		reply = map[string]string{"DockerRootDir": s.root}
	case strings.HasPrefix(path, "/images/get"):
		s.saves++
		return replyWith(bytes.NewReader(s.newLayer("saved", 1))), nil
	}
	text, err := json.Marshal(reply)

	return replyWith(bytes.NewReader(text)), err
}

// ServeHTTP implements the methods Read and Info of containerd's content API.
func (s *storedImage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const headerSize, chunkSize = 5, 32 << 10

	request, _ := io.ReadAll(r.Body) // a short request finds no blob
	_, _, tagSize := protowire.ConsumeTag(request[headerSize:])
	digest, _ := protowire.ConsumeString(request[headerSize+tagSize:])

	blob, exists := s.blobs[digest]
	if !exists {
		w.Header().Set("Grpc-Status", "5")
		return
	}
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")

	send := func(message []byte) {
		_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)) // the client notices a loss
	}
	if r.URL.Path == infoMethod {
		info := protowire.AppendVarint(protowire.AppendTag(nil, sizeField, protowire.VarintType), uint64(len(blob)))
		send(protowire.AppendBytes(protowire.AppendTag(nil, infoField, protowire.BytesType), info))
		return
	}

	s.blobBytes.Add(int64(len(blob)))
	for chunk := range slices.Chunk(blob, chunkSize) {
		message := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 7) // the offset
		send(protowire.AppendBytes(protowire.AppendTag(message, dataField, protowire.BytesType), chunk))
	}
}

// upgradingListener answers the request for an upgrade on each connection. Like Docker 28, it refuses any other start.
type upgradingListener struct {
	net.Listener
	status string
}

func (l upgradingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()

	var request string
	for err == nil && !strings.HasSuffix(request, "\r\n\r\n") {
		var next [1]byte
		_, err = conn.Read(next[:])
		request += string(next[:])
	}
	if err != nil {
		return nil, err
	}

	if !strings.HasPrefix(request, "POST /grpc ") {
		_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n") // the client fails either way
		_ = conn.Close()
		return l.Accept()
	}
	_, err = io.WriteString(conn, "HTTP/1.1 "+l.status+"\r\n\r\n")

	return conn, err
}

// export returns the files of a selection, by name.
func (s *storedImage) export(selection Selection) (map[string][]byte, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.check(err)

	status := "101 UPGRADED"
	if s.refusesGRPC {
		status = "403 Forbidden"
	}
	server := &http.Server{Handler: s, Protocols: new(http.Protocols)}
	server.Protocols.SetUnencryptedHTTP2(true)
	if !s.needsNoUpgrade {
		listener = upgradingListener{listener, status}
	}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	defer server.Close()      //nolint:errcheck // it is a test's

	dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) }
	var compressed bytes.Buffer
	if err := (Docker{Request: s.request, Dial: dial}).WriteSelection(s.t.Context(), "id", selection, &compressed); err != nil {
		return nil, err
	}

	decoder, err := zstd.NewReader(&compressed, zstd.WithDecoderConcurrency(1))
	s.check(err)
	defer decoder.Close()

	files := map[string][]byte{}
	for archive := tar.NewReader(decoder); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		s.check(err)
		files[header.Name], err = io.ReadAll(archive)
		s.check(err)
	}
}

func (s *storedImage) withoutBase() Selection {
	return Selection{Skip: []string{blobName(digestOf(s.base))}}
}

func forEachStore(t *testing.T, test func(t *testing.T, put func(*storedImage))) {
	t.Run("containerd", func(t *testing.T) { test(t, (*storedImage).putInContainerd) })
	t.Run("containerd without /grpc", func(t *testing.T) {
		test(t, func(s *storedImage) {
			s.putInContainerd()
			s.needsNoUpgrade = true
		})
	})
	t.Run("classic", func(t *testing.T) { test(t, (*storedImage).putInClassicStore) })
}

func TestExportReadsOnlyTheSelectedLayers(t *testing.T) {
	forEachStore(t, func(t *testing.T, put func(*storedImage)) {
		var costs []string
		for _, baseSize := range []int{100_000, 900_000} {
			s := newStoredImage(t, baseSize)
			put(s)
			if s.root != "" {
				s.check(os.RemoveAll(filepath.Join(s.root, "overlay2/cache0")))
			}

			files, err := s.export(s.withoutBase())
			s.check(err)
			costs = append(costs, fmt.Sprintf("%d requests and %d kB", s.requests, s.blobBytes.Load()/1000))

			var entries []archiveEntry
			var index, root manifest
			s.check(errors.Join(json.Unmarshal(files[manifestFile], &entries), json.Unmarshal(files[indexFile], &index)))
			s.check(json.Unmarshal(files[blobName(index.Manifests[0].Digest)], &root))

			entry := entries[0]
			if len(entries) != 1 || string(files[entry.Config]) != "config" || files[entry.Layers[0]] != nil || !bytes.Equal(files[entry.Layers[1]], s.top) {
				t.Errorf("the archive has %d files, and describes %v", len(files), entries)
			}
			if s.root != "" && root.Layers[0].Size != int64(len(s.base)) {
				t.Errorf("the manifest gives the base layer %d bytes, want %d", root.Layers[0].Size, len(s.base))
			}
		}

		if costs[0] != costs[1] {
			t.Errorf("a small base costs %s, and a large one %s", costs[0], costs[1])
		}
	})
}

func TestDamagedLayerIsNotExported(t *testing.T) {
	forEachStore(t, func(t *testing.T, put func(*storedImage)) {
		s := newStoredImage(t, 1)
		put(s)

		// The classic store has a checksum of each file, but only the digest covers the headers.
		if s.root == "" {
			s.blobs[digestOf(s.top)] = make([]byte, len(s.top))
		} else {
			s.image.RootFS.Layers = []string{digestOf(s.top)}
			layers := filepath.Join(s.root, "image/overlay2/layerdb/sha256")
			s.check(os.Rename(filepath.Join(layers, digestOf(s.base)[7:]), filepath.Join(layers, digestOf(s.top)[7:])))
		}

		if _, err := s.export(s.withoutBase()); err == nil || !strings.Contains(err.Error(), "does not match its digest") {
			t.Errorf("the export ends with %v", err)
		}
		if _, err := s.export(Selection{}); err != nil || s.saves != 1 {
			t.Errorf("the second attempt ends with %v, after %d runs of docker save", err, s.saves)
		}
	})
}

func TestMissingBlobIsReplacedByTheUncompressedLayer(t *testing.T) {
	s := newStoredImage(t, 1000)
	config := fmt.Appendf(nil, `{"rootfs": {"diff_ids": [%q, %q]}}`, digestOf(s.base), digestOf(s.top))
	compressedTop, missing := s.addBlob([]byte("compressed")), Descriptor{Digest: digestOf([]byte("not pulled"))}
	s.addBlob(s.base)
	s.image = Image{Descriptor: new(s.addManifest(manifest{Config: s.addBlob(config), Layers: []Descriptor{missing, compressedTop}}))}
	s.image.Manifests = []Manifest{{ID: s.image.Descriptor.Digest, Kind: kindImage}}

	files, err := s.export(Selection{})
	s.check(err)
	var entries []archiveEntry
	s.check(json.Unmarshal(files[manifestFile], &entries))
	if layers := entries[0].Layers; !bytes.Equal(files[layers[0]], s.base) || string(files[layers[1]]) != "compressed" {
		t.Errorf("the archive has %d files, and describes %v", len(files), entries)
	}

	delete(s.blobs, digestOf(s.base))
	if _, err := s.export(Selection{}); !errors.Is(err, errLayerMissing) {
		t.Errorf("without any copy of a layer, the export ends with %v", err)
	}
}

func TestUnexpectedStoreFallsBackToDockerSave(t *testing.T) {
	for name, test := range map[string]struct{ put, disturb func(*storedImage) }{
		"no gRPC":        {(*storedImage).putInContainerd, func(s *storedImage) { s.refusesGRPC = true }},
		"no index":       {(*storedImage).putInContainerd, func(s *storedImage) { delete(s.blobs, s.image.Descriptor.Digest) }},
		"two platforms":  {(*storedImage).putInContainerd, func(s *storedImage) { s.image.Manifests[2].Kind = kindImage }},
		"a nested index": {(*storedImage).putInContainerd, func(s *storedImage) { s.image.Manifests[1].ID = "sha256:nested" }},
		"another driver": {(*storedImage).putInClassicStore, func(s *storedImage) { s.image.GraphDriver.Name = "zfs" }},
		"another root":   {(*storedImage).putInClassicStore, func(s *storedImage) { s.root = s.t.TempDir() }},
		"no tar-split":   {(*storedImage).putInClassicStore, func(s *storedImage) { s.check(os.RemoveAll(s.root + "/image/overlay2/layerdb")) }},
	} {
		s := newStoredImage(t, 1)
		test.put(s)
		test.disturb(s)

		if files, err := s.export(s.withoutBase()); err != nil || len(files) != 1 || files["./saved"] == nil {
			t.Errorf("%s: the export has %d files, and ends with %v", name, len(files), err)
		}
	}
}
