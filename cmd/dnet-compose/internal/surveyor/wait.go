package surveyor

import (
	"context"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// noticeTime is how long a request to Docker may take before the command prints the name of its host.
const noticeTime = 5 * time.Second

// readContainers reads a host's containers and networks, and blames Docker if that takes long. The host itself has just
// answered the login.
func (s *surveyor) readContainers(ctx context.Context, h *fleet.Host) error {
	printed := make(chan struct{})
	notice := time.AfterFunc(noticeTime, func() {
		s.fleet.Notef("waiting for Docker on %s\n", h.Name)
		close(printed)
	})

	refresh := h.RefreshProject
	if s.needsOtherProjects() {
		refresh = h.RefreshContainers
	}

	err := fanout.Run(func() error { return refresh(ctx) }, func() error { return h.RefreshNetworks(ctx) })
	if notice.Stop() {
		return err
	}

	<-printed // or the notice could follow the command's last line
	if err != nil {
		return survey.SilentDockerError{Cause: err}
	}

	return nil
}

// needsOtherProjects reports whether the command must know the containers of other projects, which may hold a port, a name, an
// image or data.
func (s *surveyor) needsOtherProjects() bool {
	return s.want.Lock || s.want.Cluster || s.want.Data
}
