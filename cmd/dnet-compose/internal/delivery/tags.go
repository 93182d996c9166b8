package delivery

import (
	"cmp"
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
)

// tagMoveCause says why dnet points a tag at another image.
type tagMoveCause int

const (
	byDelivery tagMoveCause = iota
	byPullOrBuild
)

// moveTags calls move, which may point the named tags at other images on a host, and then updates h.Images. It records
// the intent before the call and the outcome after it, so that no project mistakes the change for the user's own
// "docker tag", even if this command is killed.
func (p *Provider) moveTags(ctx context.Context, h *fleet.Host, names []string, cause tagMoveCause, move func() error) error {
	var outcomeRecorders []func(context.Context) error
	for _, name := range names {
		planned := images.Move{Name: images.Normalize(name), Project: p.project.Name, Requested: cause == byPullOrBuild}
		planned.IsBuilt = p.project.Builds(name)
		recordOutcome, err := p.beginTagMove(ctx, h, planned)
		if err != nil {
			return err
		}
		outcomeRecorders = append(outcomeRecorders, recordOutcome)
	}

	moveErr := move()

	// Even a failed call may have moved some of the tags.
	if err := h.ReadImages(ctx, names...); err != nil {
		return cmp.Or(moveErr, err)
	}
	for _, recordOutcome := range outcomeRecorders {
		if err := recordOutcome(ctx); err != nil {
			return cmp.Or(moveErr, err)
		}
	}

	return moveErr
}

// beginTagMove records on a host that dnet is about to point a tag at another image. It returns a function that records
// the outcome, to be called once h.Images has been read again.
func (p *Provider) beginTagMove(ctx context.Context, h *fleet.Host, move images.Move) (func(context.Context) error, error) {
	before := h.Images.Find(move.Name)

	// BeginMove replaces the tag's entry with a pending one. Remember the old entry, in case the tag does not move.
	var earlier images.Move
	var hasEarlier bool
	err := record.UpdateTags(ctx, p.fleet, h, move.Name, func(tags *images.Tags) {
		earlier, hasEarlier = tags.FindMove(move.Name, before)
		tags.BeginMove(move, before)
	})

	recordOutcome := func(tags *images.Tags) {
		after := h.Images.Find(move.Name)
		switch {
		case !after.Same(before):
			tags.BeginMove(move, before) // another project may have settled the entry meanwhile
		case hasEarlier: // the tag has not moved, so the earlier entry still holds
			tags.SetMove(earlier)
		default: // the tag is still as the user has set it
			tags.DeleteMove(move.Name)
		}
		tags.SettleMove(move.Name, after) // completes a pending entry with the image that now has the tag
	}

	return func(ctx context.Context) error { return record.UpdateTags(ctx, p.fleet, h, move.Name, recordOutcome) }, err
}
