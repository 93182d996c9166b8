package portable

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"github.com/docker/libnetwork/internal/engine"
)

func TestPluginFilesOfOthersAreRefused(t *testing.T) {
	for name, test := range map[string]struct {
		directory bool
		rights    string // of everyone, in SDDL
		refused   bool
	}{
		"readable file":      {false, "FR", false},
		"writable file":      {false, "FW", true},
		"readable directory": {true, "FRFX", false},
		"open directory":     {true, "FA", true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			path := m.spec()
			if test.directory {
				path = m.plugin.Folder
			}
			user := must[*windows.Tokenuser](t)(windows.GetCurrentProcessToken().GetTokenUser()).User.Sid.String()
			descriptor := must[*windows.SECURITY_DESCRIPTOR](t)(windows.SecurityDescriptorFromString("D:(A;;FA;;;" + user + ")(A;;" + test.rights + ";;;WD)"))
			acl, _, err := descriptor.DACL()
			ok(t, err)
			ok(t, windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, acl, nil))

			_, err = m.engine().EnsureNetwork(t.Context(), "web", engine.WithDriver("wire"))
			if !test.refused {
				ok(t, err)
				return
			}
			if !errors.Is(err, engine.Forbidden) || !strings.Contains(err.Error(), "S-1-1-0") {
				t.Errorf("got the error %v, want Forbidden with the SID of everyone", err)
			}
			m.wantCalls()
		})
	}
}
