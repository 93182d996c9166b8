package plan

import "github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"

// ClaimDirectory notes in the project's directory on a host which projects own it.
type ClaimDirectory struct {
	Host  string
	Claim mounted.Claim
}

// Describe implements Action. It has no phrases, because only dnet reads that note.
func (a ClaimDirectory) Describe() (string, []string) { return a.Host, nil }
