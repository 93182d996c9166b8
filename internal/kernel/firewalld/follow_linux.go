package firewalld

import (
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/util/backoff"
)

// Bounds of the exponential backoff between attempts to set up firewalld.
const (
	firstWait = 250 * time.Millisecond
	maxWait   = time.Minute
)

// signalKind is what a D-Bus signal says about firewalld.
type signalKind int

const (
	nothing signalKind = iota
	gone
	fresh // firewalld started or reloaded, and has lost our links
	echo  // firewalld reloaded because we asked it to
)

// follow handles D-Bus signals until the bus connection or the client is closed.
func (c *Client) follow(signals <-chan *dbus.Signal) {
	retry := backoff.Backoff{First: firstWait, Max: maxWait}
	var again <-chan time.Time
	for {
		select {
		case signal, ok := <-signals:
			if !ok {
				c.sleep()
				return
			}
			switch c.read(signal) {
			case nothing:
				continue
			case gone:
				c.sleep()
				again = nil
				continue
			case echo:
				c.signal()
				continue
			case fresh:
				retry.Reset()
			}
		case <-again:
		}
		again = nil
		err := c.restore(c.closing)
		if temporary(err) {
			wait := retry.Next()
			c.log.Warn("firewalld is not set up; retrying", "wait", wait, "error", err)
			again = time.After(wait)
			continue
		}
		if err == nil && !c.Running() {
			continue // firewalld has stopped again, as the next signal will say
		}
		if err != nil {
			c.log.Error("firewalld is not set up, and rejects traffic to containers", "error", err)
		}
		c.signal()
	}
}

func (c *Client) read(signal *dbus.Signal) signalKind {
	switch signal.Name {
	case reloadedSignal:
		if c.echo {
			c.echo = false
			return echo
		}
		return fresh
	case ownerSignal:
		var name, before, after string
		if dbus.Store(signal.Body, &name, &before, &after) != nil || name != service {
			return nothing
		}
		c.echo = false
		if after == "" {
			return gone
		}
		return fresh
	}
	return nothing
}

// sleep records that firewalld is not running.
func (c *Client) sleep() {
	c.running.Store(false)
	if c.take(c.closing) == nil {
		c.setupErr = nil
		c.give()
	}
}

// signal notifies the Reloaded channel, unless a notification is already pending.
func (c *Client) signal() {
	select {
	case c.reloaded <- struct{}{}:
	default:
	}
}
