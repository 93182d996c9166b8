// Package fanout calls functions concurrently, and returns their errors in a fixed order.
package fanout

import (
	"cmp"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Run calls functions at once. It returns the error of the first in the list that has one, so that the message
// does not depend on timing.
func Run(calls ...func() error) error {
	return cmp.Or(Each(calls, len(calls), func(_ int, call func() error) error { return call() })...)
}

// Each calls a function for all items, up to limit at once, and returns its results in their order.
func Each[T any](items []T, limit int, do func(int, T) error) []error {
	var group errgroup.Group
	group.SetLimit(limit)

	errs := make([]error, len(items))
	for i, item := range items {
		group.Go(func() error {
			errs[i] = do(i, item)
			return nil
		})
	}
	_ = group.Wait() // errs has the results

	return errs
}

// Pipe runs a sender and a receiver at once, with a pipe between them. The failure of one ends the other, so it
// returns the error of the one that has failed first.
func Pipe(send func(io.Writer) error, receive func(io.Reader) error) error {
	reader, writer := io.Pipe()
	results := make(chan error, 2)

	var ends sync.WaitGroup
	ends.Go(func() {
		err := send(writer)
		results <- err
		_ = writer.CloseWithError(err) // it cannot fail
	})
	ends.Go(func() {
		results <- receive(reader)
		_ = reader.Close() // it cannot fail
	})
	ends.Wait()

	return cmp.Or(<-results, <-results)
}
