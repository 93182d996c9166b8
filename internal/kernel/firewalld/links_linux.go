package firewalld

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// maxName is the maximum length of a link name: IFNAMSIZ - 1 (linux/if.h).
const maxName = 15

// Add remembers the links and, if firewalld is running, moves them into our zone from any other. A link need not exist
// yet, and may already be in the zone. If a name is not valid for firewalld, Add returns Invalid and remembers none.
// After any other error (Timeout, Unavailable, Forbidden, ...) all are remembered, and Add can be retried.
func (c *Client) Add(ctx context.Context, links ...string) error {
	for _, link := range links {
		if err := check(link); err != nil {
			return cnm.Wrap("add to firewalld", err)
		}
	}
	if err := c.take(ctx); err != nil {
		return cnm.Wrap("add to firewalld", err)
	}
	defer c.give()
	for _, link := range links {
		c.links[link] = struct{}{}
	}
	if c.setupErr != nil {
		return cnm.Wrap("add to firewalld", c.setupErr)
	}
	return c.whileRunning(ctx, "add to firewalld", c.putIn, links)
}

// Remove forgets the links and, if firewalld is running, removes them from our zone. Links that are in no zone or
// another zone are ignored. The links are forgotten even after an error, and Remove can be retried.
func (c *Client) Remove(ctx context.Context, links ...string) error {
	if err := c.take(ctx); err != nil {
		return cnm.Wrap("remove from firewalld", err)
	}
	defer c.give()
	for _, link := range links {
		delete(c.links, link)
	}
	return c.whileRunning(ctx, "remove from firewalld", c.takeOut, links)
}

// whileRunning passes the links to the callback if firewalld is running. It ignores the error if firewalld stops
// meanwhile.
func (c *Client) whileRunning(ctx context.Context, op string, do func(context.Context, ...string) error, links []string) error {
	if !c.running.Load() {
		return nil
	}
	err := do(ctx, links...)
	switch {
	case err == nil:
		return nil
	case c.closing.Err() != nil:
		return cnm.Wrap(op, errClosed())
	case !c.stillThere():
		return nil
	}
	return cnm.Wrap(op, err)
}

// putIn adds links to the zone. It continues after a link that firewalld refuses, and stops if firewalld does not
// answer.
func (c *Client) putIn(ctx context.Context, links ...string) error {
	// changeZoneOfInterface also adds links that are in no zone. A link that is already in our zone is not an error.
	return c.each(ctx, "changeZoneOfInterface", "add", []string{codeZoneAlreadySet, codeAlreadyEnabled}, links)
}

func (c *Client) takeOut(ctx context.Context, links ...string) error {
	fine := []string{codeUnknownInterface, codeNotEnabled, codeZoneConflict, codeInvalidZone}
	return c.each(ctx, "removeInterface", "remove", fine, links)
}

// each calls a firewalld zone method for each link. It ignores errors whose code is listed in the "fine" parameter.
func (c *Client) each(ctx context.Context, method, verb string, fine, links []string) error {
	var refusals []error
	for _, link := range links {
		err := c.call(ctx, c.timeout, objectPath, zoneInterface+"."+method, nil, Zone, link)
		if err == nil || slices.Contains(fine, code(err)) {
			continue
		}
		err = c.explain(fmt.Sprintf("zone %q: %s link %q", Zone, verb, link), err)
		if temporary(err) {
			return err
		}
		refusals = append(refusals, err)
	}
	return errors.Join(refusals...)
}

// check rejects link names that firewalld considers invalid or treats as a pattern, such as one that ends in +.
func check(link string) error {
	if link == "" || len(link) > maxName || strings.ContainsAny(link, "/ !*+") {
		return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: want a name of 1 to %d bytes, without blanks and any of / ! * +", link, maxName))
	}
	return nil
}
