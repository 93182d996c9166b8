package survey

import "github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"

// A writable mount in which Git tracks no file may be a build, a configuration with passwords, or the developer's own database.
// Only the user can tell, so dnet asks once, and the project's record keeps the answer.

// Answer is what the user has said about such a mount, by a flag or on the terminal.
type Answer int

// The answers.
const (
	NoAnswer Answer = iota
	AnswerCopy
	AnswerStartEmpty
)

// UntrackedMount describes a writable mount in the project's directory in which Git tracks no file.
type UntrackedMount struct {
	// Recorded is the state in the project's record, or empty.
	Recorded versions.MountState
	Answer   Answer

	// HasContent is true if the checkout contains more than placeholders at the path. IsFile is true for a single file.
	HasContent, IsFile bool
	// IsUsedInCheckout is true if a container mounts the checkout's own files, or has done so. Its writes look like the user's edits.
	IsUsedInCheckout bool
	// IsInsideData is true if the path lies inside another writable mount that dnet does not copy.
	IsInsideData bool

	// IsLacking is true if the path is missing on a host where one of the command's services mounts it.
	IsLacking bool
	// Exists, HasCopies and HasData describe the hosts that have answered. Exists is true if the path exists on any of them. HasCopies
	// is true if it contains files that dnet has copied. HasData is true if a container has added, changed or deleted files there.
	Exists, HasCopies, HasData bool
	// IsCompared is true if the hosts' files were compared with the checkout's. IsEqual is the result.
	IsCompared, IsEqual bool
	// WasUsed is true if the record lists a live copy. IsOutOfReach is true if that copy's host has not answered, or has been
	// reinstalled.
	WasUsed, IsOutOfReach bool

	// State and NeedsAnswer are set by Decide. State is empty if the command leaves the decision to a later one.
	State       versions.MountState
	NeedsAnswer bool
}

// MayBeAdopted reports whether the mount becomes versions.Copied if the hosts' files equal the checkout's. That is possible only
// when dnet first sees the mount. Later, equal files may be production data that the user has downloaded.
func (m UntrackedMount) MayBeAdopted() bool {
	isOnHosts := m.HasData || m.HasCopies

	return m.Recorded == "" && m.HasContent && isOnHosts && !m.IsUsedInCheckout && !m.IsInsideData
}

// Decide returns the mount with its State and NeedsAnswer.
func (m UntrackedMount) Decide() UntrackedMount {
	mayBeWritten := m.HasData || m.IsUsedInCheckout || m.IsInsideData

	switch {
	case m.Recorded == versions.Written, m.Recorded == versions.Copied && mayBeWritten:
		m.State = versions.Written
	case m.IsUsedInCheckout, m.IsInsideData && m.IsFile:
		m.State = m.Recorded
	case m.IsEqual:
		m.State = versions.Copied
	case m.MayBeAdopted() && !m.IsCompared && m.Answer != AnswerCopy:
		m.State = ""
	case mayBeWritten:
		m.State = versions.Uncopied
	default:
		m.State, m.NeedsAnswer = m.decideWithoutData()
	}

	return m
}

// decideWithoutData decides for a mount that holds no data on the hosts that have answered.
func (m UntrackedMount) decideWithoutData() (_ versions.MountState, needsAnswer bool) {
	isOnNoHost := m.IsLacking && !m.Exists

	switch {
	case !m.IsLacking && !m.Exists: // the command deploys it to no host
		return m.Recorded, false
	case m.IsOutOfReach && !m.HasCopies && !m.IsFile: // the checkout's files must not stand in for lost data
		return versions.Uncopied, false
	case m.Answer == AnswerCopy && m.HasContent:
		return versions.Copied, false
	case m.Recorded == versions.Copied && (!isOnNoHost || (m.HasContent && !m.WasUsed)):
		return versions.Copied, false
	default:
		return versions.Uncopied, isOnNoHost && m.HasContent && m.Answer == NoAnswer
	}
}

// StartsEmpty reports whether a host that lacks the mount gets an empty directory, although the checkout contains files there.
func (m UntrackedMount) StartsEmpty() bool {
	isData := m.State == versions.Uncopied || m.State == versions.Written

	return isData && m.HasContent && !m.IsFile && !m.NeedsAnswer && !m.IsUsedInCheckout
}

// MayBeCopied reports whether the user could still have dnet copy the mount.
func (m UntrackedMount) MayBeCopied() bool {
	m.Answer = AnswerCopy

	return m.Decide().State == versions.Copied
}
