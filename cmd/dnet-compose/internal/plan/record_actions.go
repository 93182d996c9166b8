package plan

import "github.com/docker/libnetwork/internal/util/shellcmd"

// These actions keep the project's record.
type (
	// BeginDeployment notes the versions that the steps are about to roll out.
	BeginDeployment struct{}
	// ConfirmDeployment notes that the steps have succeeded, and has the hosts keep their images and files.
	ConfirmDeployment struct{}
	// ForgetVersions deletes the recorded versions and their tags. With WithImages, an image goes with its last tag.
	ForgetVersions struct{ WithImages bool }
	// CopyPinned gives a host another's kept copy of a mount, if it has not run that version itself.
	CopyPinned struct {
		// SourceID is the ID of the host that has the copy.
		Host, SourceID string
		// Root is the mount's usual source. From and To are the paths of the copies.
		Root, From, To string
	}
)

// Describe implements Action.
func (BeginDeployment) Describe() (string, []string) { return "", nil }

// Describe implements Action.
func (ConfirmDeployment) Describe() (string, []string) { return "", nil }

// Describe implements Action.
func (a CopyPinned) Describe() (string, []string) {
	return a.Host, phrase("get the earlier version of %s", shellcmd.Word(a.Root))
}

// Describe implements Action.
func (ForgetVersions) Describe() (string, []string) {
	return "", phrase("delete the record of versions for rollback")
}
