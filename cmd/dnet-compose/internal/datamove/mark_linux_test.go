package datamove

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func markOf(path string) *Mark { return Inspect([]string{path})[path].Mark }

func TestMarkStaysWithTheOriginal(t *testing.T) {
	root := t.TempDir()
	shell(t, root, "mkdir -p shop/data; echo row >shop/data/file")

	before, err := Describe(t.Context(), Query{Path: root + "/shop/data"})
	check(t, err)
	check(t, SetMark(Marking{Path: root + "/shop/data", Mark: &Mark{Project: "shop", Successor: "host2"}}))

	shell(t, root, "mv shop store; mv store/data store/db")
	original := filepath.Join(root, "store/db")
	after, err := Describe(t.Context(), Query{Path: original})
	check(t, err)
	if mark := markOf(original); mark == nil || mark.Successor != "host2" || after.Stamp != before.Stamp {
		t.Fatalf("the renamed original has the mark %+v, and has changed from %+v to %+v", mark, before, after)
	}

	target, archive := export(t, original, root+"/copy")
	check(t, errors.Join(Import(t.Context(), target, archive), Commit(target.Path)))
	if mark := markOf(target.Path); mark != nil {
		t.Errorf("the copy has the mark %+v", mark)
	}

	for range 2 {
		check(t, SetMark(Marking{Path: original}))
	}
	if mark := markOf(original); mark != nil {
		t.Errorf("the mark %+v is not removed", mark)
	}
}

func TestForgedMarksAreIgnored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, nil, 0o600))

	for _, text := range []string{"", "null", "{", `{"successor": "\u001b[2J"}`, `{"successor": "b", "project": "x\ny"}`} {
		check(t, writeAttribute(path, []byte(text)))
		if mark := markOf(path); mark != nil {
			t.Errorf("%s counts as %+v", text, mark)
		}
	}
}
