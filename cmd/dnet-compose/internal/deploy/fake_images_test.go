package deploy

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// fakeImages is a host's image store. It behaves like Docker's classic store, but gives an image another ID on each
// host, as a mix of both stores does.
type fakeImages struct {
	list []*images.Image
	// received lists the layers in all archives that it has loaded.
	received []string
	// needsAllLayers makes it refuse a partial archive.
	needsAllLayers bool
	// recordErr, if set, is the result of every attempt to read or write a record.
	recordErr error
	// attestedContent, if set, is the result of each build, which then behaves as in containerd's store.
	attestedContent string
}

// newImage returns an image with two layers: one that all images share, and the content. An image whose content
// begins with "volume" declares one.
func newImage(content, architecture string, created time.Time) *images.Image {
	image := &images.Image{Architecture: architecture, Created: created.Format(time.RFC3339Nano)}
	image.RootFS.Layers = []string{"base", content}
	if strings.HasPrefix(content, "volume") {
		image.Config.Volumes = map[string]struct{}{"/data": {}}
	}

	return image
}

func contentOf(image *images.Image) string { return image.RootFS.Layers[1] }

func digestOf(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }

func (h *fakeHost) findImage(name string) *images.Image {
	name = images.Normalize(name)
	for _, image := range h.images.list {
		if image.ID == name || slices.Contains(image.RepoTags, name) || slices.Contains(image.RepoDigests, name) {
			return image
		}
	}

	return nil
}

// addImage stores an image without a tag, and returns the host's copy.
func (h *fakeHost) addImage(image *images.Image) *images.Image {
	image.ID = digestOf(h.name + string(image.Fingerprint()))
	if existing := h.findImage(image.ID); existing != nil {
		return existing
	}
	h.images.list = append(h.images.list, image)

	return image
}

func (h *fakeHost) untag(name string) {
	if old := h.findImage(name); old != nil {
		old.RepoTags = slices.DeleteFunc(old.RepoTags, func(tag string) bool { return tag == images.Normalize(name) })
	}
}

func (h *fakeHost) tagImage(image *images.Image, name string) {
	h.untag(name)
	image.RepoTags = append(image.RepoTags, images.Normalize(name))
	image.Metadata.LastTagTime = time.Now()
}

// buildImage stores a new image under a tag.
func (h *fakeHost) buildImage(tag, content string) {
	h.tagImage(h.addImage(newImage(content, h.architecture, time.Now())), tag)
}

// listedImage returns the image that Docker's list shows for a container: its name, or its ID once the tag has moved.
func (h *fakeHost) listedImage(c *fakeContainer) string {
	if h.findImage(c.Image).HasID(c.ImageID) {
		return c.Image
	}

	return c.ImageID
}

// publish pushes an image to the registry. All images there are dated 1970, as reproducible builds are.
func (s *fakeSite) publish(tag, content string) {
	s.registry[tag] = content
	s.registry[images.Repository(tag)+"@"+digestOf(content)] = content
}

// pullImage pulls a tag or a digest. Like the classic store, it leaves LastTagTime alone.
func (s *fakeSite) pullImage(h *fakeHost, name string) error {
	content := s.registry[strings.TrimSuffix(images.Normalize(name), ":latest")]
	if content == "" {
		return errors.New("no such image")
	}

	image := h.addImage(newImage(content, h.architecture, time.Unix(0, 0)))
	image.RepoDigests = []string{images.Repository(name) + "@" + digestOf(content)}
	if images.HasDigest(name) {
		s.note("%s pulls %s@%s", h.name, images.Repository(name), content)
		return nil
	}

	h.untag(name)
	image.RepoTags = append(image.RepoTags, images.Normalize(name))
	s.note("%s pulls %s", h.name, name)

	return nil
}

func (c *fakeCompose) pull(ctx context.Context, name string) error {
	return c.site.step(ctx, true, func() error { return c.site.pullImage(c.host, name) })
}

func (c *fakeCompose) build(ctx context.Context, name string) error {
	return c.site.step(ctx, true, func() error {
		if content := c.host.images.attestedContent; content != "" {
			c.site.buildAttested(c.host, name, content)
		} else {
			c.host.buildImage(name, fmt.Sprint("built", c.site.next()))
		}
		c.site.note("%s builds %s", c.host.name, name)

		return nil
	})
}

// serveImages answers a request to Docker's API whose path follows "/images/".
func (s *fakeSite) serveImages(h *fakeHost, r *http.Request, path string, body []byte) (status int, reply any) {
	query := r.URL.Query()
	switch path {
	case "json":
		return http.StatusOK, s.listImages(h, readFilter(r, "reference"))
	case "get":
		return http.StatusOK, s.saveImage(h, h.findImage(query.Get("names")))
	case "load":
		id, err := s.loadImage(h, body)
		if err != nil {
			return http.StatusOK, map[string]map[string]string{"errorDetail": {"message": err.Error()}}
		}
		return http.StatusOK, map[string]string{"stream": "Loaded image ID: " + id + "\n"}
	}

	name := strings.TrimSuffix(strings.TrimSuffix(path, "/json"), "/tag")
	image := h.findImage(name)
	switch {
	case image == nil:
		return http.StatusNotFound, nil
	case r.Method == http.MethodPost:
		h.tagImage(image, query.Get("repo")+":"+query.Get("tag"))
		return http.StatusCreated, nil
	case r.Method == http.MethodDelete && query.Has("force"):
		s.t.Errorf("%s: the removal of %s is forced", h.name, name)
	case r.Method == http.MethodDelete:
		return h.deleteImage(image, name), nil
	}

	return http.StatusOK, image
}

type fakeImageSummary struct {
	ID       string
	RepoTags []string
	Created  int64
}

// listImages returns a host's images, or those in a repository. Like Docker, it then omits their other tags.
func (s *fakeSite) listImages(h *fakeHost, repository string) []fakeImageSummary {
	var list []fakeImageSummary
	for _, image := range h.images.list {
		tags := lists.Filter(image.RepoTags, func(tag string) bool { return repository == "" || images.Repository(tag) == repository })
		if repository != "" && len(tags) == 0 {
			continue
		}
		if strings.HasPrefix(contentOf(image), foreignPrefix) {
			s.cost.foreign++
		}

		list = append(list, fakeImageSummary{ID: image.ID, RepoTags: tags, Created: image.CreatedAt().Unix()})
	}

	return list
}

func (h *fakeHost) deleteImage(image *images.Image, name string) (status int) {
	if name != image.ID && len(image.RepoTags) > 1 {
		h.untag(name)
		return http.StatusOK
	}

	isUsed := slices.ContainsFunc(h.containers, func(c *fakeContainer) bool { return c.ImageID == image.ID })
	if isUsed || len(image.RepoTags) > 1 {
		return http.StatusConflict
	}
	h.images.list = slices.DeleteFunc(h.images.list, func(other *images.Image) bool { return other == image })

	return http.StatusOK
}

// rawReply is a reply's body that is not JSON.
type rawReply []byte

func (s *fakeSite) saveImage(h *fakeHost, image *images.Image) rawReply {
	// Only the log needs a name. A real archive of an ID has none.
	saved := newImage(contentOf(image), image.Architecture, image.CreatedAt())
	saved.ID = "<none>"
	if len(image.RepoTags) > 0 {
		saved.ID = images.Repository(image.RepoTags[0])
	}
	s.note("%s saves %s", h.name, saved.ID)

	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, layer := range image.RootFS.Layers {
		s.must(writer.WriteHeader(&tar.Header{Name: "blobs/" + layer}))
	}

	config, err := json.Marshal(saved)
	s.must(err)
	s.must(writer.WriteHeader(&tar.Header{Name: "config", Size: int64(len(config))}))
	_, err = writer.Write(config)
	s.must(err)
	s.must(writer.Close())

	return archive.Bytes()
}

func readFakeArchive(compressed []byte) (image *images.Image, layers []string, _ error) {
	decoder, err := zstd.NewReader(bytes.NewReader(compressed), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, nil, err
	}
	defer decoder.Close()

	archive := tar.NewReader(decoder)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) && image != nil {
			return image, layers, nil
		}
		if err != nil {
			return nil, nil, err
		}

		if layer, isLayer := strings.CutPrefix(header.Name, "blobs/"); isLayer {
			layers = append(layers, layer)
		} else if err := json.NewDecoder(archive).Decode(&image); err != nil {
			return nil, nil, err
		}
	}
}

func (s *fakeSite) loadImage(h *fakeHost, compressed []byte) (id string, _ error) {
	image, layers, err := readFakeArchive(compressed)
	if err != nil {
		return "", err
	}
	h.images.received = append(h.images.received, layers...)

	for i, layer := range image.RootFS.Layers {
		isStored := slices.ContainsFunc(h.images.list, func(other *images.Image) bool {
			return slices.Equal(other.RootFS.Layers[:i+1], image.RootFS.Layers[:i+1])
		})
		if !slices.Contains(layers, layer) && (!isStored || h.images.needsAllLayers) {
			return "", errors.New("no such file: " + layer)
		}
	}
	s.note("%s loads %s", h.name, image.ID)

	return h.addImage(image).ID, nil
}

func (*fakeAgent) PushImage(context.Context, agent.PushQuery, io.Writer) error {
	return errors.ErrUnsupported
}

func (*fakeAgent) LoadImage(context.Context, agent.LoadQuery) (images.Loaded, error) {
	return images.Loaded{}, errors.ErrUnsupported
}

// ExportImage is not called, since no fake host has a socket or an SSH login.
func (*fakeAgent) ExportImage(context.Context, agent.ImageQuery, io.Writer) error {
	return errors.ErrUnsupported
}

func (a *fakeAgent) ReadBlob(ctx context.Context, projectName, name string) (data []byte, _ error) {
	if err := a.host.images.recordErr; err != nil {
		return nil, err
	}

	err := a.site.step(ctx, false, func() (err error) {
		data, err = a.store.ReadBlob(projectName, name)
		return err
	})

	return data, err
}

func (a *fakeAgent) WriteBlob(ctx context.Context, projectName, name string, data []byte) error {
	if err := a.host.images.recordErr; err != nil {
		return err
	}
	if a.site.failsWrite != nil {
		if err := a.site.failsWrite(a.host.name, name, data); err != nil {
			return err
		}
	}

	return a.site.step(ctx, true, func() error { return a.store.WriteBlob(projectName, name, data) })
}
