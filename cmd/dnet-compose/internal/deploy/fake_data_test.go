package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/test/deploy/story"
)

func mountpointOf(volume string) string { return "/var/lib/docker/volumes/" + volume + "/_data" }

// volumeAt returns the volume with a mount point, or a detached empty one.
func (h *fakeHost) volumeAt(path string) *fakeVolume {
	return cmp.Or(h.volumes[filepath.Base(filepath.Dir(path))], &fakeVolume{})
}

// serveMove answers the requests that only a move sends to Docker, or returns 0.
func (s *fakeSite) serveMove(h *fakeHost, r *http.Request, body []byte) (status int) {
	path := r.URL.Path
	c := h.container(filepath.Base(filepath.Dir(path)))

	switch {
	case path == "/volumes/create":
		volume := &fakeVolume{}
		s.must(json.Unmarshal(body, &volume.Volume))
		volume.Mountpoint = mountpointOf(volume.Name)
		h.volumes[volume.Name] = volume
	case path == "/networks/create": // only a notice is created so
		var notice survey.Network
		s.must(json.Unmarshal(body, &notice))
		notice.ID = fmt.Sprint("notice", s.next())
		notice.Driver = "null"
		h.networks = append(h.networks, notice)
	case strings.HasPrefix(path, "/volumes/") && r.Method == http.MethodDelete:
		delete(h.volumes, filepath.Base(path))
	case path == "/containers/create":
		s.createPlaceholder(h, r.URL.Query().Get("name"), body)
	case strings.HasSuffix(path, "/update"):
		var update fleet.HostConfig
		s.must(json.Unmarshal(body, &update))
		c.policy = update.RestartPolicy
	case strings.HasSuffix(path, "/start"):
		h.start(c)
	default:
		return 0
	}

	return http.StatusOK
}

func (s *fakeSite) createPlaceholder(h *fakeHost, name string, body []byte) {
	var create struct {
		Image      string
		Labels     map[string]string
		HostConfig struct {
			Mounts []struct{ Type, Source, Target string }
		}
	}
	s.must(json.Unmarshal(body, &create))

	c := survey.Container{
		ID: fmt.Sprint("c", s.next()), Names: []string{"/" + name}, State: "created", Created: time.Now().Unix(),
		Labels: create.Labels, Image: create.Image, ImageID: h.findImage(create.Image).ID,
	}
	for _, m := range create.HostConfig.Mounts {
		c.Mounts = append(c.Mounts, survey.Mount{Type: m.Type, Name: m.Source, Source: mountpointOf(m.Source), Destination: m.Target, RW: true})
	}

	h.containers = append(h.containers, &fakeContainer{Container: c})
}

// DescribeData gives each host room for 100 bytes.
func (a *fakeAgent) DescribeData(ctx context.Context, q datamove.Query) (info datamove.Info, _ error) {
	err := a.site.step(ctx, false, func() error {
		volume := a.host.volumeAt(q.Path)
		info = datamove.Info{IsVacant: volume.id == "", Bytes: int64(len(volume.id)), Listing: volume.id, Stamp: volume.id, Free: 100}
		info.Free += a.host.extraRoom
		info.Modified = cmp.Or(volume.written, time.Unix(0, 0))
		if !q.Contents { // it has only the sizes
			info.Listing = fmt.Sprint(info.Bytes)
		}
		return nil
	})

	return info, err
}

// ExportData takes a minute.
func (a *fakeAgent) ExportData(ctx context.Context, path string, to io.Writer) error {
	var contents string
	err := a.site.step(ctx, true, func() error {
		contents = a.host.volumeAt(path).id
		a.site.exportedFrom = a.host
		return nil
	})
	if err != nil {
		return err
	}

	advanceClock(time.Minute)
	_, err = io.WriteString(to, contents)

	return err
}

func (a *fakeAgent) ImportData(ctx context.Context, target datamove.Target, archive io.Reader) error {
	contents, err := io.ReadAll(archive)
	if err != nil {
		return err
	}

	return a.site.step(ctx, true, func() error {
		a.host.volumeAt(target.Path).staged = string(contents)
		return nil
	})
}

func (a *fakeAgent) CommitData(ctx context.Context, path string) error {
	return a.site.step(ctx, true, func() error {
		volume := a.host.volumeAt(path)
		volume.id = volume.staged
		volume.mark = nil
		if from := a.site.exportedFrom; from != nil && path == filepath.Join(fakeDirectory, story.Conf) {
			return os.CopyFS(a.host.root+path, os.DirFS(from.root+path))
		}
		return nil
	})
}

func (a *fakeAgent) DiscardData(ctx context.Context, path string) error {
	return a.site.step(ctx, true, func() error {
		a.host.volumeAt(path).staged = ""
		return nil
	})
}

func isProjectNetwork(n survey.Network) bool { return n.Driver == "dnet" }

// InspectStorage keeps the marks of paths beside the host's files, whose file system may lack extended attributes.
func (a *fakeAgent) InspectStorage(ctx context.Context, q agent.StorageQuery) (storage agent.Storage, _ error) {
	err := a.site.step(ctx, false, func() error {
		storage = agent.ReadStorage(a.store, agent.StorageQuery{Project: q.Project})

		for _, path := range q.Paths {
			place := datamove.Inspect([]string{a.host.root + path})[a.host.root+path]
			if volume := a.host.volumeAt(path); volume.Mountpoint == path {
				place = datamove.Place{Exists: true, Resolved: path, Mark: volume.mark}
			} else if place.Exists {
				place.Mark = a.host.marks[path]
			}
			storage.Places[path] = place
		}
		return nil
	})

	return storage, err
}

func (a *fakeAgent) MarkData(ctx context.Context, marking datamove.Marking) error {
	return a.site.step(ctx, true, func() error {
		if volume := a.host.volumeAt(marking.Path); volume.Mountpoint == marking.Path {
			volume.mark = marking.Mark
			return nil
		}

		if a.host.marks == nil {
			a.host.marks = map[string]*datamove.Mark{}
		}
		a.host.marks[marking.Path] = marking.Mark

		return nil
	})
}

func (*fakeAgent) ReadClock(context.Context) (time.Time, error) { return time.Now(), nil }

// FindWritten looks only at volumes.
func (a *fakeAgent) FindWritten(ctx context.Context, q datamove.WriteQuery) (written string, _ error) {
	err := a.site.step(ctx, false, func() error {
		for _, path := range q.Paths {
			if !a.host.volumeAt(path).written.Before(q.Since) {
				written = path + "/db"
			}
			for file, at := range a.host.edited {
				if strings.HasPrefix(file, path+"/") && !at.Before(q.Since) {
					written = file
				}
			}
		}
		return nil
	})

	return written, err
}
