package versions

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPartHasOnlyTheDetailsOfItsServices(t *testing.T) {
	r := NewRecord()
	for _, service := range []string{"web", "db", "removed"} {
		r.Details[service] = Details{Secrets: map[string]string{"PASSWORD": "of-" + service}}
	}
	r.Services["web"] = &ServiceVersions{Current: &Version{}}
	r.Services["db"] = &ServiceVersions{Current: &Version{}}

	part, err := r.Part(func(service string) bool { return service != "db" })
	if text := string(part); err != nil || !strings.Contains(text, "of-web") || strings.Count(text, "of-") != 1 {
		t.Errorf("got %s, %v", part, err)
	}
}

func TestIncompleteRecordIsRefused(t *testing.T) {
	for key, value := range map[string]string{
		"id": `""`, "clock": "null", "details": "null", "hosts": "null", "services": "null", "format": "0", "outline": `{"project": "other"}`,
	} {
		fields := map[string]json.RawMessage{}
		if err := json.Unmarshal(encode(NewRecord()), &fields); err != nil {
			t.Fatal(err)
		}
		if _, err := ParseFor("shop", encode(fields)); err != nil {
			t.Fatal(err)
		}

		fields[key] = json.RawMessage(value)
		if _, err := ParseFor("shop", encode(fields)); err == nil {
			t.Errorf("%s: %s is accepted", key, value)
		}
	}
}

func TestRecordWithAMissingVersionIsRefused(t *testing.T) {
	for _, fields := range []string{`"services": {"web": null}`, `"services": {"web": {}}`, `"services": {}, "rollout": {"next": {"web": null}}`} {
		if _, err := Parse([]byte(`{"format": 2, "id": "a", "clock": {}, "details": {}, "hosts": {}, ` + fields + `}`)); err == nil {
			t.Errorf("%s is accepted", fields)
		}
	}
}

func TestEntriesOfDifferentCopiesStayApart(t *testing.T) {
	otherService := copyOn("a", Superseded)
	otherService.Service = "cache"
	otherVolume := copyOn("a", Superseded)
	otherVolume.Volume = "logs"

	r := NewRecord()
	for _, entry := range []Copy{copyOn("a", Live), copyOn("b", Superseded), otherService, otherVolume} {
		r.Data.Set(entry)
	}
	if len(r.Data) != 4 || r.Data[0].State != Live {
		t.Errorf("got %+v", r.Data)
	}

	r.Hosts["c"] = Containers{"web": nil}
	if !r.HasUsedHost("a") || !r.HasUsedHost("c") || r.HasUsedHost("d") {
		t.Errorf("the used hosts of %+v are wrong", r)
	}
}
