package command

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/web"
	"github.com/docker/libnetwork/internal/cnm"
)

// Timeouts of the web view's HTTP server.
const (
	// headerTime is the timeout for reading a request.
	headerTime = 10 * time.Second
	// idleTime is the timeout for an idle connection.
	idleTime = 2 * time.Minute
)

func (a *app) webCommand() *cobra.Command {
	var listen string
	cmd := &cobra.Command{
		Use: "web", SuggestFor: []string{"ui", "gui", "dashboard"}, Short: "Serve a live network map for a browser",
		Long: `Serve a read-only map of hosts, networks, containers, ports and services, with live traffic and
events. Select a source and a destination to see whether packets arrive.

The URL contains a new secret on each run; anyone who has it can open the page. From another
machine, use a tunnel: ssh -L 2390:127.0.0.1:2390 HOST`,
		Example: "  dnet web\n  dnet web --listen 127.0.0.1:8000",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:2390", "listen `address` and port; port 0 picks a free one")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		host, _, err := net.SplitHostPort(listen)
		if err != nil {
			return invalid("address", listen, "want an address and a port, such as 127.0.0.1:2390")
		}
		if _, err := c.Version(ctx); err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", listen)
		if err != nil {
			return advise(cnm.E("serve the page", cnm.Unavailable, err), "choose another address: dnet web --listen ADDRESS:PORT")
		}
		return a.serveWeb(ctx, c, listener, host)
	})
	return cmd
}

// serveWeb serves the web view until ctx is done. The host argument is the host name given to --listen, which requests
// may use in their Host header.
func (a *app) serveWeb(ctx context.Context, c *client.Client, listener net.Listener, host string) error {
	address := netip.MustParseAddrPort(listener.Addr().String())
	who := ""
	if !address.Addr().Unmap().IsLoopback() {
		who = " The connection is not encrypted."
	}
	if address.Addr().IsUnspecified() { // print a loopback URL, because a wildcard address cannot serve as the Host header
		address = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), address.Port())
	}
	secret := "/" + rand.Text()
	a.printf("http://%s%s/\n", address, secret)
	a.notef("The page is a read-only map of the network. Anyone with the URL can open it.%s Press Ctrl-C to stop.\n", who)
	mux := http.NewServeMux()
	mux.Handle(secret+"/", http.StripPrefix(secret, web.Handler(ctx, c, strings.TrimSuffix(host, "."))))
	server := &http.Server{
		Handler: mux, ReadHeaderTimeout: headerTime, ReadTimeout: headerTime, IdleTimeout: idleTime,
		MaxHeaderBytes: 1 << 14, ErrorLog: log.New(a.Stderr, "dnet: ", 0),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
