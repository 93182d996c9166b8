package versions

import (
	"encoding/json"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestOutlinesDifferInEachField(t *testing.T) {
	if !(Outline{}).Equal(Outline{}) {
		t.Error("an outline differs from itself")
	}

	for _, other := range []Outline{
		{Project: "x"}, {Directory: "x"}, {Hosts: "x"}, {Compose: "x"}, {Compatible: true}, {Members: map[string]Member{"a": {}}},
	} {
		if other.Equal(Outline{}) {
			t.Errorf("%+v equals the empty outline", other)
		}
	}
}

func TestDetailsHaveOnlyWhatTheServiceUses(t *testing.T) {
	model := decode[Model](t, `{
		"services": {"db": {"labels": {"a": "1"}, "volumes": [{"source": "data"}, {"source": "/srv"}], "secrets": [{"source": "own"}, {"source": "file"}]}},
		"volumes": {"data": {"name": "shop_data"}, "other": {}},
		"secrets": {"own": {"environment": "OWN"}, "file": {"file": "/key"}, "other": {"environment": "OTHER"}}}`)
	model.Variables = map[string]string{"OWN": "mine", "OTHER": "theirs"}

	details := model.DetailsOf("db")
	projecttest.Prints(t, "the details", string(encode(details)), `{"labels":{"a":"1"},"volumes":{"data":{"name":"shop_data"}},"secrets":{"OWN":"mine"}}`)

	present := Present{Model: Model{Services: map[string]Definition{"db": {}}}}
	present.AddDetails("db", details)
	present.AddDetails("removed", Details{Volumes: map[string]json.RawMessage{"logs": nil}})

	projecttest.Prints(t, "the volumes", string(encode(present.Volumes)), `{"data":{"name":"shop_data"},"logs":null}`)
	projecttest.Prints(t, "the services", string(encode(present.Model.Services)), `{"db":{"labels":{"a":"1"}}}`)
}

func TestOnlyOutlinedRecordsAreListed(t *testing.T) {
	outlined := NewRecord()
	outlined.Outline = &Outline{Project: "shop"}

	if records := ParseOutlined([][]byte{[]byte("damaged"), encode(NewRecord()), encode(outlined)}); len(records) != 1 || records[0].ID != outlined.ID {
		t.Errorf("got %s", encode(records))
	}
}

func TestOutlineOfThePreviousReleaseGetsItsAddedLines(t *testing.T) {
	record, err := Parse([]byte(`{"format": 2, "id": "a", "clock": {}, "details": {}, "services": {}, "hosts": {},
		"outline": {"hosts": "host1 web\nservice web: start-first", "added_lines": "\nservice web: monitor=1s"}}`))

	if want := "host1 web\nservice web: start-first\nservice web: monitor=1s"; err != nil || record.Outline.Hosts != want {
		t.Errorf("got %+v, %v", record, err)
	}
}
