package deploy

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	registryAddress = testhost.Router + ":5000"
	manifestType    = "application/vnd.oci.image.manifest.v1+json"
)

// registry serves one image, under every name, at registryAddress.
type registry struct {
	t testing.TB
	// contents has the blobs and manifests, by digest, and the current manifest as "latest".
	contents sync.Map
}

// newRegistry starts a registry on the LAN, which must exist.
func newRegistry(t testing.TB) *registry {
	listener, err := net.Listen("tcp", registryAddress)
	check(t, err)

	r := &registry{t: t}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: r}}
	server.Start()
	t.Cleanup(server.Close)

	return r
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

// ServeHTTP implements the part of the distribution API that a pull needs.
func (r *registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if request.URL.Path == "/v2/" {
		return
	}

	stored, _ := r.contents.Load(path.Base(request.URL.Path))
	content, exists := stored.([]byte)
	kind := path.Base(path.Dir(request.URL.Path))
	if !exists || (kind != "manifests" && kind != "blobs") {
		http.NotFound(w, request)
		return
	}

	if kind == "manifests" {
		w.Header().Set("Content-Type", manifestType)
	}
	w.Header().Set("Docker-Content-Digest", digestOf(content))
	http.ServeContent(w, request, "", time.Time{}, bytes.NewReader(content))
}

// add stores a blob, and returns its descriptor.
func (r *registry) add(mediaType string, content []byte) string {
	r.contents.Store(digestOf(content), content)

	return fmt.Sprintf(`{"mediaType": %q, "digest": %q, "size": %d}`, mediaType, digestOf(content), len(content))
}

// publish makes the tag latest stand for a busybox with a version in /version.
func (r *registry) publish(version string) {
	program, err := exec.LookPath("busybox")
	check(r.t, err)
	busybox, err := os.ReadFile(program)
	check(r.t, err)

	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	for name, content := range map[string][]byte{"busybox": busybox, "version": []byte(version + "\n")} {
		check(r.t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err := archive.Write(content)
		check(r.t, err)
	}
	for _, name := range []string{"sh", "cat", "sleep", "wget"} {
		check(r.t, archive.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "bin/" + name, Linkname: "/busybox"}))
	}
	check(r.t, archive.Close())

	config := fmt.Appendf(nil, `{"architecture": %q, "os": "linux", "config": {"Env": ["PATH=/bin"]}, "rootfs": {"type": "layers", "diff_ids": [%q]}}`,
		runtime.GOARCH, digestOf(layer.Bytes()))
	manifest := fmt.Appendf(nil, `{"schemaVersion": 2, "mediaType": %q, "config": %s, "layers": [%s]}`, manifestType,
		r.add("application/vnd.oci.image.config.v1+json", config), r.add("application/vnd.oci.image.layer.v1.tar", layer.Bytes()))

	r.add(manifestType, manifest)
	r.contents.Store("latest", manifest)
}
