// Package undo records the steps that roll back an operation.
package undo

import (
	"context"
	"errors"
	"fmt"
)

// Stack holds rollback steps, which run in reverse order. The zero Stack is empty and ready to use. It is not safe for
// concurrent use.
type Stack struct {
	steps []step
}

type step struct {
	what string
	run  func(context.Context) error
}

// Push adds a step, with a description for its error, such as "release address".
func (s *Stack) Push(what string, run func(context.Context) error) {
	s.steps = append(s.steps, step{what, run})
}

// OnError runs all steps, latest first, if *err is not nil, and joins their errors to *err. Defer it to roll back an
// operation that fails. The steps run even if ctx is done, since leaving an operation half done is worse than returning
// late.
func (s *Stack) OnError(ctx context.Context, err *error) {
	if *err == nil {
		return
	}
	ctx = context.WithoutCancel(ctx)
	for i := len(s.steps) - 1; i >= 0; i-- {
		if undoErr := s.steps[i].run(ctx); undoErr != nil {
			*err = errors.Join(*err, fmt.Errorf("undo: %s: %w", s.steps[i].what, undoErr))
		}
	}
	s.steps = nil
}
