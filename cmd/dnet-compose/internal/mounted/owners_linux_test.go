package mounted

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestFirstClaimWins(t *testing.T) {
	top := t.TempDir()
	directory := filepath.Join(top, "srv/shop")

	for _, name := range []string{"shop", "staging"} {
		if owners, err := ClaimDirectory(Claim{Directory: directory, Projects: []string{name}}); fmt.Sprint(owners, err) != "[shop] <nil>" {
			t.Errorf("%s gets %v, %v", name, owners, err)
		}
	}
	if entries, _ := os.ReadDir(directory); len(entries) != 1 || describe(directory).Mode != privateMode {
		t.Errorf("the directory has %v, and the mode %v", entries, describe(directory).Mode)
	}

	link := filepath.Join(top, "link")
	if err := os.Symlink(directory, link); err != nil {
		t.Fatal(err)
	}
	if ownership := ReadOwnership(link); !ownership.Exists || !ownership.HasClaimTo(link) {
		t.Errorf("a link to the directory has %+v", ownership)
	}
}

func TestOwnersFileShowsNoOtherFile(t *testing.T) {
	directory := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(directory, "key"), []byte("secret"), 0o600), os.Symlink("key", filepath.Join(directory, OwnersFile))); err != nil {
		t.Fatal(err)
	}

	if claims := ReadOwnership(directory).Claims; len(claims) > 0 {
		t.Errorf("the directory has the claims %v", claims)
	}
}

func TestBlobsAreBounded(t *testing.T) {
	store := &Store{State: t.TempDir()}
	if err := store.WriteBlob("shop", "record", make([]byte, MaxBlobSize+1)); err == nil {
		t.Error("a blob is written that cannot be read")
	}

	if err := errors.Join(store.WriteBlob("shop", "record", []byte("{")), os.Truncate(store.blobPath("shop", "record"), 2*MaxBlobSize)); err != nil {
		t.Fatal(err)
	}
	if data, err := store.ReadBlob("shop", "record"); len(data) != MaxBlobSize || err != nil {
		t.Errorf("%d bytes are read, %v", len(data), err)
	}
}

func TestFindCommitReportsAFailureOfGit(t *testing.T) {
	directory := t.TempDir()
	if err := os.WriteFile(filepath.Join(directory, ".git"), []byte("gitdir: /missing"), 0o644); err != nil {
		t.Fatal(err)
	}

	if _, err := FindCommit(t.Context(), directory, fmt.Sprintf("%040d", 1)); err == nil {
		t.Error("a damaged repository counts as none")
	}
}
