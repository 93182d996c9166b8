package httpserver

import (
	"context"
	"time"

	"github.com/docker/libnetwork/internal/engine"
)

// DocumentWith is Document with other descriptions than the embedded ones.
func DocumentWith(descriptions map[string]string) map[string]any { return document("", descriptions) }

// SetWriteTime sets how long a client may take for a piece of an answer.
func (s *Server) SetWriteTime(limit time.Duration) { s.writeTime = limit }

// SetRepair puts another repair in the place of the engine's.
func (s *Server) SetRepair(repair func(context.Context, engine.RepairOptions) ([]engine.Difference, error)) {
	s.repairs = repair
}
