package firewalld

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/cnm"
)

// usualAddress is the default address of the system bus. The specification says /var/run, which is the same directory
// as /run.
const usualAddress = "unix:path=/run/dbus/system_bus_socket"

// connect connects to the bus, or returns nil and no error if there is none. It times out even if the bus accepts the
// connection and never answers.
func (c *Client) connect(ctx context.Context, address string) (*dbus.Conn, error) {
	address = cmp.Or(address, os.Getenv("DBUS_SYSTEM_BUS_ADDRESS"), usualAddress)
	type result struct {
		conn *dbus.Conn
		err  error
	}
	results := make(chan result, 1)
	// Close cancels this goroutine without waiting for it: connecting to a bus that is at its connection limit can
	// block indefinitely.
	go func() {
		conn, err := dbus.Connect(address, dbus.WithContext(c.closing), dbus.WithSignalHandler(dbus.NewSequentialSignalHandler()))
		results <- result{conn, err}
	}()
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	select {
	case r := <-results:
		return r.conn, checkConnect(address, r.err)
	case <-ctx.Done():
		return nil, cnm.E("", cnm.Timeout, fmt.Errorf("bus %q: no answer within %s: %w (look at \"systemctl status dbus\")", address, c.timeout, ctx.Err()))
	}
}

func checkConnect(address string, err error) error {
	switch {
	case err == nil, errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ECONNREFUSED):
		return nil
	default:
		return cnm.E("", cnm.Unavailable, fmt.Errorf("bus %q: %w (correct DBUS_SYSTEM_BUS_ADDRESS, or look at \"systemctl status dbus\")", address, err))
	}
}

// listen subscribes to the D-Bus signals for firewalld starting, stopping and reloading.
func (c *Client) listen(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := c.conn.AddMatchSignalContext(ctx, dbus.WithMatchSender(busService), dbus.WithMatchInterface(busService),
		dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, service))
	if err == nil {
		err = c.conn.AddMatchSignalContext(ctx, dbus.WithMatchSender(service), dbus.WithMatchInterface(service),
			dbus.WithMatchMember("Reloaded"))
	}
	return c.explain("listen to the bus", err)
}

// present reports whether firewalld is on the bus.
func (c *Client) present(ctx context.Context) (present bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err = c.conn.BusObject().CallWithContext(ctx, busService+".NameHasOwner", 0, service).Store(&present)
	return present, c.explain("ask the bus for "+service, err)
}

// stillThere reports whether firewalld is still on the bus. Callers ignore a failed call if firewalld or the bus is
// gone, because firewalld's rules are then gone too.
func (c *Client) stillThere() bool {
	present, err := c.present(c.closing)
	return present || (err != nil && c.conn.Connected())
}
