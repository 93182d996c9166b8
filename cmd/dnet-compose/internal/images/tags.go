package images

import "slices"

// maxMoves bounds the tags that are remembered for a repository, since each release may have a tag of its own.
const maxMoves = 256

// Tags is what a host remembers about one repository. All projects share it, as they share Docker's tags.
type Tags struct {
	// Moves has dnet's last move of each tag, the oldest first.
	Moves []Move `json:",omitempty"`
	// Needs has, by project, the images that other projects must not remove.
	Needs map[string][]Fingerprint `json:",omitempty"`
}

// Move says that dnet, and not the user, has moved a tag.
type Move struct {
	// Name is normalized.
	Name, Project string
	// To is empty while the move is under way, and after the command was killed there.
	To Fingerprint `json:",omitempty"`
	// Requested is true for a pull or a build, and false for a delivery.
	Requested bool `json:",omitempty"`
	// IsBuilt is true if the project builds that tag. The image may then hold its code and its build arguments.
	IsBuilt bool `json:",omitempty"`
	// OriginalID is the image that had the tag before dnet first moved it.
	OriginalID string `json:",omitempty"`
}

// isPending reports whether the move has begun, but its target has not been recorded.
func (m Move) isPending() bool { return m.To == "" }

// FindMove returns the move by which dnet has pointed the tag name at the image tagged. A pending move matches any
// image. If none is found, the user has set the tag.
func (t *Tags) FindMove(name string, tagged *Image) (_ Move, found bool) {
	name = Normalize(name)
	for _, move := range t.Moves {
		if move.Name == name && (move.isPending() || move.To == tagged.Fingerprint()) {
			return move, true
		}
	}

	return Move{}, false
}

// BeginMove notes that dnet is about to move a tag away from an image, which may be nil. Until SettleMove, every image
// under that tag counts as dnet's doing.
func (t *Tags) BeginMove(move Move, from *Image) {
	// Across a series of dnet's moves, OriginalID stays the image that had the tag before the first.
	if earlier, found := t.FindMove(move.Name, from); found {
		move.OriginalID = earlier.OriginalID
	}
	if move.OriginalID == "" && from != nil {
		move.OriginalID = from.ID
	}

	t.SetMove(move)
}

// SettleMove completes the pending move of a tag with tagged, the image that has the tag now. It forgets the tag's move
// if the user has since moved the tag, or if the tag is gone (tagged is nil).
func (t *Tags) SettleMove(name string, tagged *Image) {
	move, found := t.FindMove(name, tagged)
	if !found || tagged == nil {
		t.DeleteMove(name)
		return
	}

	if move.isPending() {
		move.To = tagged.Fingerprint()
		t.SetMove(move)
	}
}

// SetMove records a move in place of the same tag's earlier one, and drops the oldest moves beyond maxMoves.
func (t *Tags) SetMove(move Move) {
	t.DeleteMove(move.Name)
	t.Moves = append(t.Moves, move)
	if excess := len(t.Moves) - maxMoves; excess > 0 {
		t.Moves = t.Moves[excess:]
	}
}

// DeleteMove forgets the move of a tag.
func (t *Tags) DeleteMove(name string) {
	name = Normalize(name)
	t.Moves = slices.DeleteFunc(t.Moves, func(move Move) bool { return move.Name == name })
}

// SetNeeds replaces the images that a project needs.
func (t *Tags) SetNeeds(project string, needed []Fingerprint) {
	if t.Needs == nil {
		t.Needs = map[string][]Fingerprint{}
	}
	t.Needs[project] = needed
}

// OthersNeed reports whether any project but the given one needs an image.
func (t *Tags) OthersNeed(project string, image Fingerprint) bool {
	for other, needed := range t.Needs {
		if other != project && slices.Contains(needed, image) {
			return true
		}
	}

	return false
}
