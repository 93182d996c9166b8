package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Limits on reading requests and on idle connections. They are far higher than Docker needs. The time for the response
// is limited separately, by requestTime.
const (
	headTime = 5 * time.Second
	bodyTime = 30 * time.Second
	idleTime = 2 * time.Minute
	maxHead  = 64 << 10 // bytes
)

// Serve serves on the listener until ctx is done, and then gives running requests the grace period to finish. It closes
// the listener.
func Serve(ctx context.Context, l net.Listener, handler http.Handler, grace time.Duration, log *slog.Logger) error {
	s := &http.Server{
		Handler: handler, ReadHeaderTimeout: headTime, ReadTimeout: bodyTime, MaxHeaderBytes: maxHead,
		IdleTimeout: idleTime, WriteTimeout: bodyTime + requestTime + bodyTime,
		ConnContext: withConnection,
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	failed := make(chan error, 1)
	go func() { failed <- s.Serve(l) }()
	select {
	case err := <-failed:
		return cnm.E("serve at unix://"+l.Addr().String(), cnm.Internal, errors.Join(err, s.Close()))
	case <-ctx.Done():
	}
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	if err := s.Shutdown(end); err != nil {
		log.Warn("some requests of the engine were cut short", "error", err)
		_ = s.Close()
	}
	if err := <-failed; !errors.Is(err, http.ErrServerClosed) {
		return cnm.E("serve at unix://"+l.Addr().String(), cnm.Internal, err)
	}
	return nil
}
