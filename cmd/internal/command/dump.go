package command

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) dumpCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "dump", Short: "Write a support bundle",
		Long: `Write a tar.gz archive for a bug report, with the records, links, routes, firewall rules and daemon
state. It contains names and addresses, but no TLS keys.`,
		Example: "  dnet dump\n  dnet dump --output - | tar tz",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVarP(&file, "output", "o", "", "output `file`, or - for standard output (default dnet-TIME.tar.gz)")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if file == "-" {
			if a.outTerminal {
				return cnm.E("", cnm.Invalid, errors.New("the bundle is binary: not written to a terminal"))
			}
			return c.Bundle(ctx, a.out)
		}
		if file == "" {
			file = "dnet-" + time.Now().Format("20060102-150405") + ".tar.gz"
		}
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		a.notef("collecting...\n")
		if err := writeWhole(file, func(to io.Writer) error { return c.Bundle(ctx, to) }); err != nil {
			return err
		}
		a.printf("%s\n", file)
		return nil
	})
	return cmd
}

// writeWhole atomically writes a file that only its owner can read.
func writeWhole(path string, write func(io.Writer) error) error {
	op := "write " + path
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it has been renamed by then, or is incomplete
	if err := write(file); err != nil {
		return errors.Join(err, file.Close())
	}
	if err := file.Close(); err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	return cnm.Wrap(op, os.Rename(file.Name(), path))
}
