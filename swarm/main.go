// Command dnet-swarm brings the host of a dnet daemon into a Docker Swarm as a worker. The containers of the daemon can then be in the
// swarm's attachable networks, with those of Docker. The host runs no tasks of the swarm.
//
// It is a module of its own, as the protocol of swarms comes with more than all the rest of dnet.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "dnet-swarm:", err)
		stop()
		os.Exit(1) //nolint:gocritic // stop was called
	}
}

// settings are the flags of all commands.
type settings struct {
	daemon, folder, socket string
	address                string
	debug                  bool
}

func command() *cobra.Command {
	var s settings
	root := &cobra.Command{
		Use: "dnet-swarm", Short: "Connect a host without Docker to the networks of a Docker Swarm",
		SilenceErrors: true, SilenceUsage: true,
	}
	flags := root.PersistentFlags()
	address := os.Getenv("DNET_HOST")
	if address == "" {
		address = client.DefaultAddress
	}
	flags.StringVarP(&s.daemon, "host", "H", address, "daemon `address`; also set by DNET_HOST")
	flags.StringVar(&s.folder, "data-dir", "/var/lib/dnet-swarm", "`directory` for this host's certificate")
	flags.StringVar(&s.socket, "socket", "/run/docker/plugins/"+plugin+".sock", "`path` of the plugin socket that the daemon calls")
	flags.BoolVar(&s.debug, "debug", false, "enable debug logging")

	var token string
	join := &cobra.Command{
		Use: "join --token TOKEN MANAGER", Short: "Join a swarm and run in the foreground", Args: cobra.ExactArgs(1),
		Long: `Join a swarm and run in the foreground. To get the token and address, run "docker swarm join-token worker" on a manager.`,
		RunE: func(c *cobra.Command, arguments []string) error {
			if token == "" {
				return errors.New("flag --token is missing; `docker swarm join-token worker` prints it on a manager")
			}
			return s.run(c.Context(), joining{manager: arguments[0], token: token})
		},
	}
	join.Flags().StringVar(&token, "token", "", "worker join token")
	run := &cobra.Command{
		Use: "run", Short: "Reconnect to the swarm and run in the foreground", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return s.run(c.Context(), joining{}) },
	}
	for _, c := range []*cobra.Command{join, run} {
		c.Flags().StringVar(&s.address, "advertise-addr", "", "`address` advertised to other hosts (default: the source address towards the manager)")
	}
	var force bool
	leave := &cobra.Command{
		Use: "leave", Short: "Leave the swarm", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return s.leave(c.Context(), force) },
	}
	leave.Flags().BoolVarP(&force, "force", "f", false, "leave even if that disconnects containers")
	root.AddCommand(join, run, leave)
	return root
}

// logger writes to the standard error.
func (s settings) logger() *slog.Logger {
	level := slog.LevelInfo
	if s.debug {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
}

// own returns the address that the user has given, if any.
func (s settings) own() (netip.Addr, error) {
	if s.address == "" {
		return netip.Addr{}, nil
	}
	address, err := netip.ParseAddr(s.address)
	if err != nil {
		return address, fmt.Errorf("flag --advertise-addr: %q is not an IP address", s.address)
	}
	return address, nil
}
