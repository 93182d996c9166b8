package runtimes

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// labelCacheDir is the path of a directory that caches which labels each container inherited from its image, in one file per
// container ID. The cache is needed because the image may be deleted before the container. It cannot be kept in the
// sandbox, which is deleted whenever the container stops.
type labelCacheDir string

// newContainerMark is in the list of each file that a release after 0.10.0 has written. No label has this key.
const newContainerMark = "\nnew"

func (d labelCacheDir) load(id string) (keys []string, found bool) {
	if cnm.CheckID(id) != nil {
		return nil, false
	}
	text, err := atomicfile.Read(filepath.Join(string(d), id), largestReply)
	if err != nil || json.Unmarshal(text, &keys) != nil { // a power cut can leave the file empty
		return nil, false
	}
	return keys, true
}

func (d labelCacheDir) store(id string, keys []string) error {
	if err := cnm.CheckID(id); err != nil {
		return err
	}
	text, err := json.Marshal(append(slices.Clip(keys), newContainerMark))
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(string(d), id), text, 0o600)
}

// fromImage returns the keys of the labels that a container inherited from its image. The result is cached on disk for
// each container. The error is errNotFound if nothing is cached for this container and its image has been deleted.
func (f *follower) fromImage(ctx context.Context, r *runtime, c listed) ([]string, error) {
	if len(c.Labels) == 0 {
		return nil, nil
	}
	if keys, found := r.labelCache.load(c.ID); found {
		return slices.DeleteFunc(keys, func(key string) bool { return key == newContainerMark }), nil
	}

	image, err := r.imageLabels(ctx, c.ImageID)
	if err != nil {
		return nil, err
	}

	keys := inherited(c.Labels, image)
	if err := r.labelCache.store(c.ID, keys); err != nil {
		f.Log.Warn("cannot store which labels a container has from its image, so it needs the image to restart", "container", c.ID, "error", err)
	}
	return keys, nil
}

// inherited returns the sorted keys of the labels that a container got from its image. A label counts as inherited if
// one of the given images has it with the same value.
//
// Docker Compose sets its project, service and version labels on both images and containers. These three labels do not
// count as inherited if Compose created the container. The sign of a Compose container is a config-hash label that does
// not come from the image, so an image cannot pose as one.
func inherited(labels map[string]string, images ...map[string]string) []string {
	const compose = "com.docker.compose."
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(labels)), func(key string) bool {
		return !slices.ContainsFunc(images, func(image map[string]string) bool { value, is := image[key]; return is && value == labels[key] })
	})
	if _, marked := labels[compose+"config-hash"]; !marked || slices.Contains(keys, compose+"config-hash") {
		return keys
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		return key == compose+"project" || key == compose+"service" || key == compose+"version"
	})
}

// imageRecord builds the record of which container labels came from the container's image. The "keys" parameter lists
// those labels. "known" is true if the image could be read, and "distrusted" is true if the image's labels must not
// grant access in policies.
func imageRecord(labels map[string]string, keys []string, known, distrusted bool) cnm.ImageLabels {
	if len(labels) == 0 {
		return cnm.ImageLabels{}
	}
	out := cnm.ImageLabels{Known: known, Distrusted: distrusted}
	for _, key := range keys {
		if _, is := labels[key]; is {
			out.Keys = append(out.Keys, key)
		}
	}
	return out
}

// hadRights reports whether a container is older than this host's distrust of images: it was running then, or release 0.10.0 or
// earlier has seen it start.
func (f *follower) hadRights(r *runtime, sb *cnm.Sandbox, id string) bool {
	if !f.DistrustNewImages || sb.Runtime.Image.Kept {
		return sb.Runtime.Image.Kept
	}
	keys, found := r.labelCache.load(id)
	return found && !slices.Contains(keys, newContainerMark)
}

// judgeImage is like imageRecord, and decides by the settings whether the image is trusted.
func (f *follower) judgeImage(labels map[string]string, keys []string, known, hadRights bool) cnm.ImageLabels {
	if len(labels) == 0 {
		return cnm.ImageLabels{}
	}
	return f.withTrust(imageRecord(labels, keys, known, false), hadRights)
}

func (f *follower) withTrust(image cnm.ImageLabels, hadRights bool) cnm.ImageLabels {
	image.Kept = f.DistrustNewImages && hadRights
	image.Distrusted = f.DistrustImages || (f.DistrustNewImages && !hadRights)
	return image
}

// applyTrust updates the sandboxes of running containers after the settings for images have changed. It does not need
// their runtimes to answer.
func (f *follower) applyTrust(ctx context.Context) {
	for _, sb := range f.Engine.View().Sandboxes() {
		was := sb.Runtime.Image
		is := f.withTrust(was, !was.Distrusted)
		if len(sb.Runtime.Labels) == 0 || (is.Distrusted == was.Distrusted && is.Kept == was.Kept) {
			continue
		}

		err := f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Image = is })
		if err != nil && !errors.Is(err, cnm.NotFound) {
			f.Log.Error("apply the setting distrustimagelabels", "container", sb.Called(), "error", err)
		}
	}
}

// forgetImageLabels deletes a removed container's file from the runtime's label cache.
func (f *follower) forgetImageLabels(r *runtime, id string) {
	if cnm.CheckID(id) != nil {
		return
	}
	if err := os.Remove(filepath.Join(string(r.labelCache), id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		f.Log.Warn("delete what is stored of a removed container", "error", err)
	}
}

// pruneLabelCache cleans up the on-disk cache of the labels that each container inherited from its image. It deletes
// the files of containers that no longer exist. Such files remain if a container is removed while the daemon is not
// watching the runtime's events.
func (f *follower) pruneLabelCache(ctx context.Context, r *runtime) {
	// List the files before the containers, so that a new container's file is not taken for stale.
	files, _ := os.ReadDir(string(r.labelCache)) // the directory may not exist yet
	if len(files) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, askTime)
	f.group.Go(func() {
		defer cancel()
		all, err := get[[]listed](ctx, r.api, "/containers/json?all=1")
		if err != nil {
			f.Log.Debug("list the containers of a runtime", "runtime", r.name, "error", err)
			return
		}

		exists := make(map[string]bool, len(all))
		for _, c := range all {
			exists[c.ID] = true
		}

		for _, file := range files {
			if name := file.Name(); !exists[name] && name[0] != '.' { // a file that is being written starts with a dot
				f.forgetImageLabels(r, name)
			}
		}
	})
}
