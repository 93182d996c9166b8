package firewalld

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/cnm"
)

// DefaultTimeout is how long firewalld may take to answer one call. The timeout is multiplied by reloadFactor while
// firewalld starts or reloads, because it answers nothing then.
const DefaultTimeout = 5 * time.Second

const reloadFactor = 6

// Options configures Open.
type Options struct {
	// Address is the D-Bus address. Empty means DBUS_SYSTEM_BUS_ADDRESS, or else the system bus's default.
	Address string
	// Timeout limits each call. Zero means DefaultTimeout.
	Timeout time.Duration
	// Log receives the errors that occur in the background after firewalld reloads or restarts. If Log is nil, those
	// errors are discarded.
	Log *slog.Logger

	// adjustLimit, if not nil, replaces the time limit of a call to firewalld. Tests shorten only that of a call that hangs.
	adjustLimit func(method string, limit time.Duration) time.Duration
}

// Client keeps links in our firewalld zone. While firewalld is not running, the client only remembers the links, and
// adds them once it starts. It is safe for concurrent use.
type Client struct {
	timeout time.Duration
	log     *slog.Logger
	conn    *dbus.Conn // nil without a bus

	adjustLimit func(method string, limit time.Duration) time.Duration // see Options

	// closing is cancelled when the client is closed.
	closing context.Context
	cancel  context.CancelFunc
	done    sync.WaitGroup

	reloaded chan struct{}
	running  atomic.Bool
	// echo is set if we have asked firewalld to reload, and therefore expect a Reloaded signal. The field needs no
	// lock, because it is used by one goroutine at a time: first by Open, and later by [Client.follow].
	echo bool

	// turn is a mutex in the form of a channel, so that a context can cancel the wait. It guards the fields below, and
	// is held during D-Bus calls that add or remove links.
	turn  chan struct{}
	links map[string]struct{}
	// setupErr is the reason why a running firewalld could not be set up.
	setupErr error
}

// Open connects to firewalld, and creates our zone and policy if they are missing. Creating them requires a reload of
// firewalld, so Open restores firewalld's runtime configuration afterwards. ctx applies only to this call.
//
// If firewalld is not running, Open succeeds and the client is idle until firewalld starts. If there is no D-Bus, Open
// succeeds and the client stays idle permanently. If firewalld refuses or does not answer, Open returns Timeout,
// Unavailable, Forbidden or Unsupported.
func Open(ctx context.Context, options Options) (*Client, error) {
	c := &Client{
		timeout:  cmp.Or(options.Timeout, DefaultTimeout),
		log:      options.Log,
		reloaded: make(chan struct{}, 1),
		turn:     make(chan struct{}, 1),
		links:    make(map[string]struct{}),
	}
	c.adjustLimit = options.adjustLimit
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	c.closing, c.cancel = context.WithCancel(context.Background())
	if err := c.open(ctx, options.Address); err != nil {
		return nil, cnm.Wrap("open firewalld", errors.Join(err, c.Close()))
	}
	return c, nil
}

func (c *Client) open(ctx context.Context, address string) error {
	conn, err := c.connect(ctx, address)
	if conn == nil {
		return err
	}
	c.conn = conn
	signals := make(chan *dbus.Signal, 16)
	conn.Signal(signals)
	// Subscribe to D-Bus signals before checking whether firewalld is running. In the other order, we would miss
	// firewalld starting between the two steps.
	if err := c.listen(ctx); err != nil {
		return err
	}
	present, err := c.present(ctx)
	if err != nil {
		return err
	}
	if present {
		if err := c.restore(ctx); err != nil {
			return err
		}
	}
	c.done.Go(func() { c.follow(signals) })
	return nil
}

// Reloaded returns a channel that receives a value after firewalld has reloaded or started, once the links are back in
// the zone or firewalld has refused them. Several reloads may be merged into one value. The channel is never closed.
func (c *Client) Reloaded() <-chan struct{} { return c.reloaded }

// Running reports whether firewalld is running and our zone and policy are set up.
func (c *Client) Running() bool { return c.running.Load() }

// Close disconnects from firewalld. The links stay in the zone, because their containers keep running. The client
// cannot be used afterwards, but may be closed again.
func (c *Client) Close() error {
	c.cancel()
	if c.conn != nil {
		// Every call has finished or been abandoned, so closing loses nothing.
		_ = c.conn.Close()
	}
	c.done.Wait()
	c.running.Store(false)
	return nil
}

// take locks c.turn. It fails if ctx is done or the client is closed first.
func (c *Client) take(ctx context.Context) error {
	if c.closing.Err() != nil {
		return errClosed()
	}
	select {
	case c.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return cnm.E("", cnm.Timeout, ctx.Err())
	case <-c.closing.Done():
		return errClosed()
	}
}

func (c *Client) give() { <-c.turn }

func errClosed() error {
	return cnm.E("", cnm.Unavailable, errors.New("the client is closed"))
}
