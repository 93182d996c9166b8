package fileowner

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Access rights (winnt.h).
const (
	fileDeleteChild = 0x40
	// replaceRights are the rights that let an account rename or delete an object or its children, or give itself such
	// a right.
	replaceRights = windows.DELETE | windows.WRITE_DAC | windows.WRITE_OWNER | windows.GENERIC_ALL | fileDeleteChild
	// writeRights are the access rights that let an account change a file's content. On a directory, the same rights
	// only allow creating files and subdirectories.
	writeRights = windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.GENERIC_WRITE
)

// trustedInstaller is the service that owns the system's directories.
const trustedInstaller = "S-1-5-80-956008885-3418522649-1831038044-1853292631-2271478464"

// everyone is the SID of all users.
const everyone = "S-1-1-0"

// OtherWriter returns the SID of an untrusted account that can modify the file or directory, or "" if there is none. An
// account can modify it if the account owns it or may replace it. For a file, write access counts too. The trusted
// accounts are the system, the administrators and this process's user.
func OtherWriter(path string, isDir bool) (string, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return "", err
	}
	// Trust this user, SYSTEM, Administrators, TrustedInstaller and OWNER RIGHTS (S-1-3-4). The last stands for the
	// object's owner, who is checked separately below.
	trusted := []string{user.User.Sid.String(), "S-1-5-18", "S-1-5-32-544", "S-1-3-4", trustedInstaller}
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return "", err
	}
	if descriptor == nil { // the file system has no access control
		return everyone, nil
	}
	owner, _, err := descriptor.Owner()
	switch {
	case err != nil:
		return "", err
	case owner == nil:
		return everyone, nil
	case !slices.Contains(trusted, owner.String()):
		return owner.String(), nil
	}
	acl, _, err := descriptor.DACL()
	if err != nil {
		return "", err
	}
	if isDir {
		return otherGrantee(acl, replaceRights, trusted)
	}
	return otherGrantee(acl, replaceRights|writeRights, trusted)
}

// otherGrantee returns an untrusted SID to which the ACL grants any of the given rights, or "" if there is none. It
// ignores the ACL's deny entries.
func otherGrantee(acl *windows.ACL, rights windows.ACCESS_MASK, trusted []string) (string, error) {
	if acl == nil { // a null DACL allows everything
		return everyone, nil
	}
	for i := range uint32(acl.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(acl, i, &ace); err != nil {
			return "", err
		}
		if ace.Header.AceType == windows.ACCESS_DENIED_ACE_TYPE || ace.Header.AceFlags&windows.INHERIT_ONLY_ACE != 0 || ace.Mask&rights == 0 {
			continue
		}
		if ace.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE { // other ACE types, such as conditional ones, are assumed to allow everyone
			return everyone, nil
		}
		if sid := (*windows.SID)(unsafe.Pointer(&ace.SidStart)).String(); !slices.Contains(trusted, sid) {
			return sid, nil
		}
	}
	return "", nil
}
