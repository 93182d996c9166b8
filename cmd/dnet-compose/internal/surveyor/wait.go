package surveyor

import (
	"context"
	"time"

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

	err := h.Refresh(ctx)
	if notice.Stop() {
		return err
	}

	<-printed // or the notice could follow the command's last line
	if err != nil {
		return survey.SilentDockerError{Cause: err}
	}

	return nil
}
