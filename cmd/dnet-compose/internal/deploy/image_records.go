package deploy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

const (
	// recordBlob is the name of a project's images.Record.
	recordBlob = "images"
	// tagsOwner takes the place of a project's name for images.Tags. No project can have this name.
	tagsOwner = "_tags"
)

// imageBlob is the place of a record of images. The local host stores it for a host that cannot: its agent
// is missing or too old, or its login has no home directory.
type imageBlob struct {
	fleet       *fleet
	host        *host
	owner, name string
}

// localName returns the name under which the local host stores the blob on behalf of b.host.
func (b imageBlob) localName() string { return b.name + " of " + b.host.Name }

// readFrom reads a blob from one agent's store. An agent that is too old, or may not use its state directory, cannot
// have stored anything, so the result is then empty and no error.
func (b imageBlob) readFrom(ctx context.Context, store agent.Blobs, name string) ([]byte, error) {
	data, err := store.ReadBlob(ctx, b.owner, name)
	if errors.Is(err, agent.ErrOldAgent) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}

	return data, err
}

// read returns the blob from its own host or, if that has none, the copy that the local host stores for it.
func (b imageBlob) read(ctx context.Context) ([]byte, error) {
	if hostAgent := b.host.link.agent; hostAgent != nil {
		if data, err := b.readFrom(ctx, hostAgent, b.name); len(data) > 0 || err != nil {
			return data, err
		}
	}

	return b.readFrom(ctx, b.fleet.local, b.localName())
}

// write stores the blob on its own host or, if that fails, on the local host. Lack of permission on the local host is
// only a warning.
func (b imageBlob) write(ctx context.Context, data []byte) error {
	if hostAgent := b.host.link.agent; hostAgent != nil {
		err := hostAgent.WriteBlob(ctx, b.owner, b.name, data)
		if err == nil {
			return nil
		}

		// An older copy on the host would hide the local one.
		if older, readErr := b.readFrom(ctx, hostAgent, b.name); len(older) > 0 || readErr != nil {
			return err
		}
	}

	err := b.fleet.local.WriteBlob(ctx, b.owner, b.localName(), data)
	if errors.Is(err, fs.ErrPermission) {
		b.fleet.warnOnce("this login may not write to its state directory, so the choice of images is not recorded; " +
			"set XDG_STATE_HOME to a directory of its own")
		return nil
	}

	return err
}

// loadRecord reads a record. A damaged one counts as empty, since the containers still tell which images they run.
func loadRecord[T images.Stored](ctx context.Context, blob imageBlob) (record T, _ error) {
	data, err := blob.read(ctx)
	if err != nil {
		return record, fmt.Errorf("read the record of images: %w", err)
	}

	record, err = images.Decode[T](data)
	if errors.Is(err, images.ErrNewerFormat) {
		return record, fmt.Errorf("read the record of images: %w", err)
	}
	if err != nil {
		blob.fleet.warnOnce("%s: ignoring a damaged record of images: %v", blob.host.Name, err)
	}

	return record, nil
}

// applyChange changes a record. It returns the new stored form, or nil if that is the same as before.
func applyChange[T images.Stored](record *T, change func(*T)) ([]byte, error) {
	before, err := images.Encode(*record)
	if err != nil {
		return nil, err
	}

	change(record)
	after, err := images.Encode(*record)
	if err != nil || bytes.Equal(before, after) {
		return nil, err
	}

	return after, nil
}

// updateRecord changes a record, and writes it if it has changed.
func updateRecord[T images.Stored](ctx context.Context, blob imageBlob, record *T, change func(*T)) error {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	data, err := applyChange(record, change)
	if data != nil { // the record has changed, and err is nil
		err = blob.write(ctx, data)
	}
	if err != nil {
		return fmt.Errorf("%s: write the record of images: %w", blob.host.Name, err)
	}

	return nil
}

// updateImageRecord changes the project's record on a host. The project's lock guards it.
func (e *executor) updateImageRecord(ctx context.Context, h *host, change func(*images.Record)) error {
	blob := imageBlob{fleet: e.fleet, host: h, owner: e.project.Name, name: recordBlob}
	return updateRecord(ctx, blob, &h.Images.Record, change)
}

// tagsBlob locates a host's record of tags for the repository of an image name. All projects share that record.
func (f *fleet) tagsBlob(h *host, name string) imageBlob {
	return imageBlob{fleet: f, host: h, owner: tagsOwner, name: images.Repository(name)}
}

// readTags reads a host's record of tags for the repository of an image name.
func (f *fleet) readTags(ctx context.Context, h *host, name string) (images.Tags, error) {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	return loadRecord[images.Tags](ctx, f.tagsBlob(h, name))
}

// updateTags applies change to a host's record of tags for the repository of an image name. It first tries change on
// the surveyed copy, and stops if that has no effect. Otherwise it reads the record again, because other projects write
// it too, and calls change a second time.
func (e *executor) updateTags(ctx context.Context, h *host, name string, change func(*images.Tags)) error {
	repository := images.Repository(name)
	surveyed := h.Images.Tags[repository]
	if data, err := applyChange(&surveyed, change); err != nil || data == nil {
		return err
	}

	tags, err := e.fleet.readTags(ctx, h, name)
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}

	err = updateRecord(ctx, e.fleet.tagsBlob(h, name), &tags, change)
	h.Images.Tags[repository] = tags

	return err
}

// tagMoveCause says why dnet points a tag at another image.
type tagMoveCause int

const (
	byDelivery tagMoveCause = iota
	byPullOrBuild
)

// moveTags calls move, which may point the named tags at other images on a host, and then updates h.Images. It records
// the intent before the call and the outcome after it, so that no project mistakes the change for the user's own
// "docker tag", even if this command is killed.
func (e *executor) moveTags(ctx context.Context, h *host, names []string, cause tagMoveCause, move func() error) error {
	var outcomeRecorders []func(context.Context) error
	for _, name := range names {
		planned := images.Move{Name: images.Normalize(name), Project: e.project.Name, Requested: cause == byPullOrBuild}
		recordOutcome, err := e.beginTagMove(ctx, h, planned)
		if err != nil {
			return err
		}
		outcomeRecorders = append(outcomeRecorders, recordOutcome)
	}

	moveErr := move()

	// Even a failed call may have moved some of the tags.
	if err := h.readImages(ctx, names...); err != nil {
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
func (e *executor) beginTagMove(ctx context.Context, h *host, move images.Move) (func(context.Context) error, error) {
	before := h.Images.Find(move.Name)

	// BeginMove replaces the tag's entry with a pending one. Remember the old entry, in case the tag does not move.
	var earlier images.Move
	var hasEarlier bool
	err := e.updateTags(ctx, h, move.Name, func(tags *images.Tags) {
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

	return func(ctx context.Context) error { return e.updateTags(ctx, h, move.Name, recordOutcome) }, err
}
