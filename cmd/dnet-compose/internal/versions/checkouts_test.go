package versions

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestCheckoutLearnsOfVariablesThatItNeverHad(t *testing.T) {
	mine := decode[Definition](t, `{"environment": {"SAME": "1", "CHANGED": "mine"}}`)
	theirs := decode[Definition](t, `{"environment": {"SAME": "1", "CHANGED": "theirs", "ADDED": ""}}`)

	r := NewRecord()
	projecttest.Prints(t, "before a deployment, the unseen definition", r.FindUnseen("web", "laptop"), "map[]")

	r.Services["web"] = &ServiceVersions{Current: &Version{Private: Private{Definition: theirs}}}
	r.AddMark("web", "laptop", mine)
	r.AddMark("web", "colleague", theirs)

	projecttest.Prints(t, "what the laptop would undo", r.FindUnseen("web", "laptop").ListChangedVariables(mine), "[ADDED CHANGED]")
	projecttest.Prints(t, "what the colleague has not seen", r.FindUnseen("web", "colleague"), "map[]")
}

func TestOnlyTheOldestCheckoutIsForgotten(t *testing.T) {
	definition := decode[Definition](t, `{"image": "x"}`)

	r := NewRecord()
	r.Services["web"] = &ServiceVersions{Current: &Version{Private: Private{Definition: definition}}}
	for checkout := range maxMarks + 1 {
		r.AddMark("web", fmt.Sprint(checkout), definition)
		r.AddMark("web", fmt.Sprint(checkout), definition)
	}

	for checkout := range maxMarks + 1 {
		if isForgotten := r.FindUnseen("web", fmt.Sprint(checkout)) != nil; isForgotten != (checkout == 0) {
			t.Errorf("checkout %d is forgotten: %t", checkout, isForgotten)
		}
	}
}

func TestFilesOutsideTheCheckoutAreComparedByName(t *testing.T) {
	for files, want := range map[[2]string]bool{
		{"prod/.env", "prod/.env"}:          true,
		{"prod/.env", "staging/.env"}:       false,
		{"/home/a/prod.env", "../prod.env"}: true,
		{"/home/a/prod.env", "../test.env"}: false,
		{"/home/a/prod.env", "prod.env"}:    false,
	} {
		if AreSameFiles(files[:1], files[1:]) != want {
			t.Errorf("%v: want %t", files, want)
		}
	}
}
