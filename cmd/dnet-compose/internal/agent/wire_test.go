package agent

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/httpapi"
)

// listWireFields returns a line with the path and the kind of each value that gob sends for a type.
func listWireFields(path string, t reflect.Type) (lines []string) {
	switch t.Kind() {
	case reflect.Pointer:
		return listWireFields(path, t.Elem())
	case reflect.Slice, reflect.Map:
		return listWireFields(path+"["+t.Kind().String()+"]", t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() {
				lines = append(lines, listWireFields(path+"."+field.Name, field.Type)...)
			}
		}
	default:
	}
	if lines == nil {
		return []string{path + " " + t.Kind().String()}
	}

	return lines
}

// gob matches fields by name, and silently drops one that the other side lacks. testdata/released-fields.txt has the fields
// that released clients and agents exchange.
func TestReleasedFieldsKeepTheirNames(t *testing.T) {
	var present []string
	for route, value := range map[string]any{
		"error": httpapi.Error{}, "survey": Facts{}, "blob": blob{}, "image/export": ImageQuery{},
		"scan": mounted.Query{}, "scan:reply": mounted.Report{}, "stage": mounted.Batch{},
		"install": Mounts{}, "install:reply": map[string]time.Time{},
		"sources": mounted.SourceQuery{}, "sources:reply": mounted.Sources{},
		"pins/update": mounted.PinUpdate{}, "pins/find": mounted.PinSet{}, "pins/find:reply": map[string]mounted.PinnedCopy{},
		"data/describe": datamove.Query{}, "data/describe:reply": datamove.Info{}, "data/import": datamove.Target{}, "data/aside": datamove.Aside{},
	} {
		present = append(present, listWireFields(route, reflect.TypeOf(value))...)
	}

	released, err := os.ReadFile("testdata/released-fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(released)) {
		if !slices.Contains(present, strings.TrimSpace(line)) {
			t.Errorf("a released field is gone: %s", line)
		}
	}
}
