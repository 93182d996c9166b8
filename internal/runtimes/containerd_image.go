package runtimes

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// largestDocument limits the size of an image index, manifest or configuration in bytes, as registries do.
	largestDocument = 4 << 20
	// maxDocuments limits the documents read for one image. An index lists about two manifests per platform.
	maxDocuments = 128
)

// containerdImage returns the keys of the labels that a container inherited from its image. containerd records only the
// image's name, so containerdImage returns an error if that image has changed since the container was created.
func containerdImage(ctx context.Context, conn *grpc.ClientConn, container message, labels map[string]string) ([]string, error) {
	// Protobuf field numbers in containerd's messages Container and Image (api/services) and Descriptor (api/types).
	const containerImage, containerCreated, imageTarget, imageUpdated, targetDigest = 3, 8, 3, 8, 2
	if container.text(containerImage) == "" { // a container from "ctr run --rootfs" has no image
		return nil, nil
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(labels)), func(key string) bool { return !strings.HasPrefix(key, "io.containerd.") }) {
		return nil, errors.New("the labels that every container has are not worth the requests")
	}
	image, err := getObject(ctx, conn, "/containerd.services.images.v1.Images/Get", container.text(containerImage))
	if err != nil {
		return nil, err
	}
	created, err1 := container.at(containerCreated)
	updated, err2 := image.at(imageUpdated)
	target, err3 := image.at(imageTarget)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	if timeOf(updated).After(timeOf(created)) {
		return nil, errors.New("the image has changed")
	}
	images, err := platformLabels(ctx, conn, target.text(targetDigest))
	return inherited(labels, images...), err
}

// timeOf reads a google.protobuf.Timestamp.
func timeOf(m message) time.Time { return time.Unix(int64(m.numbers[1]), int64(m.numbers[2])) }

// document holds the fields that this package needs from an OCI index, manifest or image configuration.
type document struct {
	Manifests []struct{ Digest string }
	Config    struct {
		Digest string
		Labels map[string]string
	}
	RootFS *struct{}
}

// platformLabels returns an image's labels for each platform that containerd has pulled.
func platformLabels(ctx context.Context, conn *grpc.ClientConn, digest string) (out []map[string]string, _ error) {
	for queue, i := []string{digest}, 0; i < len(queue); i++ {
		if len(queue) > maxDocuments {
			return nil, errors.New("the image has too many manifests")
		}
		d, err := readDocument(ctx, conn, queue[i])
		switch {
		case status.Code(err) == codes.NotFound:
		case err != nil:
			return nil, err
		case d.RootFS != nil || d.Config.Labels != nil:
			out = append(out, d.Config.Labels)
		case d.Config.Digest != "":
			queue = append(queue, d.Config.Digest)
		}
		for _, manifest := range d.Manifests {
			queue = append(queue, manifest.Digest)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("the image has no configuration")
	}
	return out, nil
}

func readDocument(ctx context.Context, conn *grpc.ClientConn, digest string) (out document, _ error) {
	const fieldData = 2 // protobuf field number of the data in ReadContentResponse
	stream, err := openStream(ctx, conn, "/containerd.services.content.v1.Content/Read", digest)
	if err != nil {
		return out, err
	}
	var text []byte
	for len(text) <= largestDocument {
		chunk, err := receive(stream)
		if errors.Is(err, io.EOF) {
			err = json.Unmarshal(text, &out)
			return out, err
		}
		if err != nil {
			return out, err
		}
		text = append(text, chunk.text(fieldData)...)
	}
	return out, errors.New("a document of the image is too large")
}
