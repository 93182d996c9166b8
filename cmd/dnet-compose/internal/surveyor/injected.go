package surveyor

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/internal/cnm"
)

// readInjected adds to h.Mounts what the plan needs in order to tell whether the containers have the current values of
// the secrets and configs that Compose copies into them.
func (s *surveyor) readInjected(ctx context.Context, h *fleet.Host) error {
	h.Mounts.OldInjected = map[string]bool{}

	for _, service := range s.project.ServicesOn(h.Name, s.want.Files) {
		files := s.project.InjectedFiles(service)
		if len(files) == 0 {
			continue
		}

		if h.Mounts.EngineID == "" {
			if err := readEngineID(ctx, h); err != nil {
				return cnm.Wrap(h.Name, err)
			}
		}

		for _, c := range h.ContainersOf(s.project, service) {
			if c.HasInjectedChecksum() {
				continue
			}

			for path, value := range files {
				isEqual, err := containerFileEquals(ctx, h, c.ID, path, value)
				if err != nil {
					return cnm.Wrap(h.Name+": read "+path+" in "+c.Name(), err)
				}
				if !isEqual {
					h.Mounts.OldInjected[c.ID] = true
				}
			}
		}
	}

	return nil
}

func readEngineID(ctx context.Context, h *fleet.Host) error {
	info, err := fleet.Get[struct{ ID string }](ctx, h, "/info")
	h.Mounts.EngineID = info.ID

	return err
}

// containerFileEquals reports whether a container has a file with some contents.
func containerFileEquals(ctx context.Context, h *fleet.Host, id, path, want string) (bool, error) {
	ctx, cancel := fleet.WithRequestTimeout(ctx)
	defer cancel()

	reply, err := h.Request(ctx, http.MethodGet, fleet.ContainerPath(id)+"/archive?path="+url.QueryEscape(path), nil)
	if errors.Is(err, cnm.NotFound) {
		return want == "", nil // some releases of Compose write no file for an empty value
	}
	if err != nil {
		return false, err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	archive := tar.NewReader(reply.Body)
	if _, err := archive.Next(); err != nil {
		return false, err
	}
	contents, err := io.ReadAll(io.LimitReader(archive, int64(len(want))+1))

	return string(contents) == want, err
}
