package command

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Timeouts for taking backends out of load balancing at shutdown. confirmTime and inFlightTime must fit within
// TimeoutStopSec of dnet-shutdown.service.
const (
	// confirmTime is the longest wait for the other hosts, and confirmRetry the pause before they are asked again.
	confirmTime, confirmRetry = 6 * time.Second, 200 * time.Millisecond
	// inFlightTime is the pause that lets open requests finish. It also covers Traefik, which applies at most one change in
	// two seconds.
	inFlightTime = 3 * time.Second
	// shutdownMark is how long the backends stay marked as stopping. It is long enough for the runtimes to stop their
	// containers.
	shutdownMark = time.Minute
)

// withdrawCommand is what dnet-shutdown.service runs when it stops.
func (a *app) withdrawCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "withdraw", Short: "Mark this host's service backends as stopping, if the system shuts down", Hidden: true, Args: cobra.NoArgs}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		// Do nothing unless the system is shutting down: the unit also stops with dnet.service, while the containers keep
		// running. Ignore the error, because systemctl fails in every state except "running".
		if state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output(); strings.TrimSpace(string(state)) != "stopping" {
			return nil
		}
		replaced, err := withdrawAll(ctx, c)
		if replaced {
			_ = backoff.Sleep(ctx, inFlightTime)
		}
		return err
	})
	return cmd
}

// withdrawAll marks all backends on the daemon's host as stopping. It reports whether other backends may have taken over the
// connections of any of them.
func withdrawAll(ctx context.Context, c *client.Client) (replaced bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	services, err := c.BalancedServices(ctx, "")
	if err != nil {
		return false, err
	}
	own := make(map[string]string)
	for _, s := range services {
		elsewhere := slices.ContainsFunc(s.Members, func(m httpapi.ServiceMember) bool { return m.Host != "" && m.State == httpapi.MemberReady })
		for _, m := range s.Members {
			if m.Host == "" && elsewhere { // without a backend on another host, neither the mark nor the pause helps
				own[m.ID] = m.Name
			}
		}
	}
	results := make(chan error)
	for id, name := range own {
		go func() { results <- cnm.Wrap(fmt.Sprintf("withdraw backend %q", name), withdraw(ctx, c, id)) }()
	}
	for range own {
		err = errors.Join(err, <-results)
	}
	return len(own) > 0, err
}

// withdraw marks a backend as stopping, and waits until all live hosts have confirmed that.
func withdraw(ctx context.Context, c *client.Client, id string) error {
	for {
		report, err := c.MarkStoppingFor(ctx, id, shutdownMark)
		if err != nil || len(report.Unconfirmed) == 0 {
			return err
		}
		if backoff.Sleep(ctx, confirmRetry) != nil {
			return cnm.E("", cnm.Timeout, fmt.Errorf("hosts %s have not confirmed", strings.Join(report.Unconfirmed, ", ")))
		}
	}
}
