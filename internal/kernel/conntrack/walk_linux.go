package conntrack

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
)

// job describes the entries of one family to delete.
type job struct {
	// exact holds kernel-side filters that together match the entries to delete and no others. It is nil if filters
	// cannot express the selection, or if too many would be needed.
	exact []filter
	// rough is a dump filter that matches a superset of the entries to delete.
	rough filter
	// match reports whether to delete a conntrack entry. It is called for each entry that the kernel dumps with the
	// filter in the "rough" field.
	match func(*entry) bool
	// sparesAnswered keeps the entry of a TCP handshake that is answered after the dump.
	sparesAnswered bool
}

// forget deletes conntrack entries, one IP family at a time, and returns the number deleted. The "all" parameter lists,
// for each family, the objects (such as addresses) whose entries must go. The "plan" callback turns one family's list
// into a deletion job. Families with an empty list are skipped.
func forget[T any](ctx context.Context, c *Conn, all families[T], plan func(things []T, count int) job) (deleted int, err error) {
	if len(all[0])+len(all[1]) == 0 {
		return 0, nil
	}
	count, err := c.count(ctx)
	if err != nil || count == 0 {
		return 0, cnm.Wrap("count entries", err)
	}
	var errs []error
	for _, things := range all {
		if len(things) == 0 {
			continue
		}
		n, err := c.carryOut(ctx, plan(things, count))
		deleted += n
		errs = append(errs, err)
	}
	return deleted, errors.Join(errs...)
}

func (c *Conn) carryOut(ctx context.Context, j job) (int, error) {
	if len(j.exact) > 0 {
		deleted, err := c.deleteFiltered(ctx, j.exact)
		if !unknown(err) {
			return deleted, cnm.Wrap("delete entries", explain(err))
		}
	}
	var requests, lookups [][]byte
	var handshakes []handshake
	restart := func() { requests, lookups, handshakes = nil, nil, nil }
	err := c.read(ctx, j.rough, restart, func(e *entry) {
		switch {
		case !j.match(e):
		case j.sparesAnswered && e.awaitsSYNACK():
			handshakes = append(handshakes, newHandshake(e, j.rough.ipv6))
		case e.isReplaceable():
			lookups = append(lookups, requestFor(messageGet, e, j.rough.ipv6))
		default:
			requests = append(requests, deletion(e, j.rough.ipv6))
		}
	})
	if err != nil {
		return 0, cnm.Wrap("read entries", explain(err))
	}
	deleted, err := c.deleteNamed(ctx, requests)
	unanswered, _, handshakeErr := c.deleteUnanswered(ctx, handshakes)
	closed, closedErr := c.deleteClosed(ctx, j, lookups)
	return deleted + unanswered + closed, cnm.Wrap("delete entries", explain(cmp.Or(err, handshakeErr, closedErr)))
}

// unknown reports whether err means that the kernel does not support the filter.
func unknown(err error) bool {
	return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP)
}

// deleteFiltered deletes the conntrack entries that match the filters, and returns their number. The kernel does not
// report that number, so deleteFiltered estimates it from the table's size before and after.
func (c *Conn) deleteFiltered(ctx context.Context, filters []filter) (deleted int, err error) {
	before, err := c.count(ctx)
	if err != nil {
		return 0, err
	}
	requests := make([][]byte, 0, len(filters))
	for _, f := range filters {
		requests = append(requests, f.message(messageDelete))
	}
	var refused error
	err = retry(ctx, func() error {
		refused = nil
		return c.execute(requests, func([]byte) {}, func(err error) { refused = err })
	})
	if err != nil || refused != nil {
		return 0, errors.Join(err, refused)
	}
	after, err := c.count(ctx)
	return max(before-after, 0), err
}

// read dumps the entries that match the filter, and passes them one by one to the "each" callback. It calls the restart
// callback before each attempt at the dump. An entry is valid only during the callback. Kernels before 5.8, and those
// that refuse the filter, send all entries of the IP family.
func (c *Conn) read(ctx context.Context, f filter, restart func(), each func(*entry)) error {
	var e entry // reused, to avoid an allocation per entry
	dump := func(f filter) error {
		return retry(ctx, func() error {
			restart()
			return c.conn.Dump(f.message(messageGet), func(body []byte) (err error) {
				if e, err = parseEntry(body); err == nil {
					each(&e)
				}
				return err
			})
		})
	}
	err := dump(f)
	if whole := (filter{ipv6: f.ipv6}); unknown(err) && f != whole {
		err = dump(whole)
	}
	return err
}

// deleteNamed sends deletion requests in batches and returns how many entries they deleted. Entries that are already
// gone are not an error.
func (c *Conn) deleteNamed(ctx context.Context, requests [][]byte) (deleted int, err error) {
	var refused error
	for len(requests) > 0 {
		batch := requests[:min(batchSize, len(requests))]
		requests = requests[len(batch):]
		gone := 0
		err := retry(ctx, func() error {
			gone = len(batch)
			return c.execute(batch, func([]byte) {}, func(err error) {
				gone--
				if !errors.Is(err, unix.ENOENT) {
					refused = err
				}
			})
		})
		if err != nil {
			return deleted, err
		}
		deleted += gone
	}
	return deleted, refused
}

func (c *Conn) count(ctx context.Context) (count int, err error) {
	var failed error
	err = retry(ctx, func() error {
		failed = nil
		return c.execute([][]byte{newMessage(messageGetStats, false)},
			func(body []byte) { count, failed = parseStats(body) },
			func(err error) { failed = err })
	})
	return count, explain(errors.Join(err, failed))
}

// explain assigns an error kind to a kernel error that has none. EINVAL means that the kernel lacks the conntrack
// netlink subsystem.
func explain(err error) error {
	var known *cnm.Error
	switch {
	case errors.As(err, &known):
		return err
	case errors.Is(err, unix.EINVAL):
		return cnm.E("", cnm.Unsupported, fmt.Errorf(
			"%w (the kernel may lack connection tracking over netlink, CONFIG_NF_CT_NETLINK: load the module nf_conntrack_netlink)", err))
	}
	return errno.Wrap("", err)
}
