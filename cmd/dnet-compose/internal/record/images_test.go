package record

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// chooseImage records on host b that it runs an image.
func (s *site) chooseImage(name string) error {
	return UpdateImageRecord(s.t.Context(), s.fleet, s.fleet.FindHost("b"), "app", func(r *images.Record) {
		r.Choices = []images.Choice{{Name: name}}
	})
}

// readImage returns what chooseImage has recorded, or "".
func (s *site) readImage() (string, error) {
	stored, err := ReadImageRecord(s.t.Context(), s.fleet, s.fleet.FindHost("b"), "app")
	if len(stored.Choices) == 0 {
		return "", err
	}

	return stored.Choices[0].Name, err
}

func TestRecordOfImagesIsNeverSilentlyOutdated(t *testing.T) {
	for name, test := range map[string]struct {
		hasOlder                    bool
		readErr, writeErr, localErr error
		// want has the image that a later command reads, and whether the update has failed and has warned.
		want string
	}{
		"a working host":           {hasOlder: true, localErr: syscall.EIO, want: "new false false"},
		"no state directory":       {readErr: fs.ErrPermission, writeErr: fs.ErrPermission, want: "new false false"},
		"none here either":         {writeErr: fs.ErrPermission, localErr: fs.ErrPermission, want: " false true"},
		"an older record stays":    {hasOlder: true, writeErr: syscall.EIO, want: "old true false"},
		"an older record may stay": {readErr: syscall.EIO, writeErr: syscall.EIO, want: " true false"},
		"a full disk":              {hasOlder: true, writeErr: syscall.ENOSPC, want: "old false true"},
	} {
		s := newSite(t)
		if test.hasOlder {
			check(t, s.chooseImage("old"))
		}

		s.agents["a"].writeErr = test.localErr
		s.agents["b"].readErr = test.readErr
		s.agents["b"].writeErr = test.writeErr
		err := s.chooseImage("new")

		image, _ := s.readImage()
		projecttest.Prints(t, name, fmt.Sprintf("%s %t %t", image, err != nil, s.printed.Len() > 0), test.want)
	}
}

func TestOnlyADamagedRecordOfImagesCountsAsEmpty(t *testing.T) {
	for stored, want := range map[string]error{"{": nil, `{"format": 99}`: images.ErrNewerFormat, "unreadable": syscall.EIO} {
		s := newSite(t)
		s.agents["b"].blobs[RecordBlob] = []byte(stored)
		if stored == "unreadable" {
			s.agents["b"].readErr = want
		}

		if _, err := s.readImage(); !errors.Is(err, want) || (s.printed.Len() > 0) != (want == nil) {
			t.Errorf("%s: got %v, and the output %q", stored, err, &s.printed)
		}
	}
}

func TestUnchangedRecordOfImagesIsNotWritten(t *testing.T) {
	s := newSite(t)
	check(t, s.chooseImage("same"))

	s.agents["b"].writeErr = syscall.EIO
	check(t, s.chooseImage("same"))
}

func TestTagsKeepWhatOtherProjectsNeed(t *testing.T) {
	s := newSite(t)
	h := s.fleet.FindHost("b")
	need := func(project string) error {
		return UpdateTags(t.Context(), s.fleet, h, "x:1", func(tags *images.Tags) { tags.SetNeeds(project, []images.Fingerprint{"image"}) })
	}

	// Each project has surveyed the host before the other has written.
	for _, project := range []string{"other", "app"} {
		h.Images.Tags = map[string]images.Tags{}
		check(t, need(project))
	}

	s.agents["b"].readErr = syscall.EIO
	check(t, need("app"))
	if err := need("third"); !errors.Is(err, syscall.EIO) {
		t.Errorf("an update of unreadable tags returns %v", err)
	}

	s.agents["b"].readErr = nil
	tags, err := ReadTags(t.Context(), s.fleet, h, "x:2")
	check(t, err)
	projecttest.Prints(t, "the needs", tags.Needs, "map[app:[image] other:[image]]")
}
