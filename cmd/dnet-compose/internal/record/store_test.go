package record

import (
	"errors"
	"fmt"
	"regexp"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// saveVersions stores a record in which each service has a version with a password.
func (s *site) saveVersions() *Store {
	store := s.read()
	for _, service := range s.project.All() {
		private := versions.Private{Definition: versions.Definition{"environment": fmt.Appendf(nil, `"password of %s"`, service)}}
		store.Record.Services[service] = &versions.ServiceVersions{Current: &versions.Version{Sum: service, Private: private}}
	}
	check(s.t, store.Save(s.t.Context()))

	return store
}

func listKeepers(store *Store) []string {
	return lists.Map(store.Keepers, func(h *fleet.Host) string { return h.ID })
}

func TestHostStoresOnlyThePasswordsThatItNeeds(t *testing.T) {
	s := newSite(t)
	listPasswords := func(host string) [][]byte {
		return regexp.MustCompile(`password of \w+`).FindAll(s.agents[host].blobs[versions.PartBlob], -1)
	}
	describe := func() string {
		return fmt.Sprintf("%s %s %s", listPasswords("a"), listPasswords("b"), listPasswords("w"))
	}

	s.saveVersions()
	projecttest.Prints(t, "what the hosts store", describe(), "[password of cache password of web] [password of db] []")

	for _, service := range s.project.All() {
		if current := s.read().Record.Of(service).Current; current == nil || !current.IsComplete() {
			t.Errorf("the next command finds the version %+v of %s", current, service)
		}
	}

	s.start("b", "cache", "1")
	s.saveVersions()
	projecttest.Prints(t, "with a container left on b", describe(), "[password of web] [password of cache password of db] []")
}

func TestWhichHostsKeepTheRecord(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*site)
		want    string
	}{
		"the administrators": {func(*site) {}, "[a b]"},
		"an unlisted local":  {func(s *site) { s.fleet.Hosts = s.fleet.Hosts[1:] }, "[b a]"},
		"an unreadable part": {func(s *site) { s.agents["b"].readErr = syscall.EIO }, "[a]"},
		"of another cluster": {func(s *site) { s.fleet.FindHost("b").ID = "stranger" }, "[a]"},
		"a damaged part":     {func(s *site) { s.agents["b"].blobs[versions.PartBlob] = []byte("{") }, "[a b]"},
		"no administrator":   {func(s *site) { s.members = s.members[2:] }, "[]"},
	} {
		s := newSite(t)
		test.prepare(s)
		store := s.read()

		projecttest.Prints(t, name, listKeepers(store), test.want)
		projecttest.Prints(t, name+": IsWritable", store.IsWritable(), fmt.Sprint(test.want != "[]"))
	}
}

func TestRecordSurvivesADamagedPart(t *testing.T) {
	s := newSite(t)
	s.saveVersions()
	projecttest.Prints(t, "the output for intact parts", s.printed.String(), "")

	s.agents["a"].blobs[versions.PartBlob] = []byte("{")

	projecttest.Prints(t, "the recorded services", s.read().Record.ListServices(), "[cache db web]")
	projecttest.Contains(t, "the output", s.printed.String(), "a: its part of the project's record is damaged")
}

func TestRecordOfALaterReleaseIsLeftAlone(t *testing.T) {
	const newer = `{"format": 99}`

	s := newSite(t)
	s.agents["b"].blobs[versions.PartBlob] = []byte(newer)
	store := s.read()
	check(t, store.Save(t.Context()))

	if store.IsWritable() || !errors.Is(store.ExplainUnwritable(), versions.ErrNewerFormat) {
		t.Errorf("the record is writable: %t, because %v", store.IsWritable(), store.ExplainUnwritable())
	}
	projecttest.Prints(t, "the parts", string(s.agents["a"].blobs[versions.PartBlob])+string(s.agents["b"].blobs[versions.PartBlob]), newer)
}

func TestSaveExcusesOnlyTheNamedFullDisk(t *testing.T) {
	for name, test := range map[string]struct {
		failing         string
		err             error
		isAlone, passes bool
	}{
		"the named host is full": {failing: "b", err: syscall.ENOSPC, passes: true},
		"or over its quota":      {failing: "b", err: syscall.EDQUOT, passes: true},
		"it fails otherwise":     {failing: "b", err: syscall.EIO},
		"it is the only keeper":  {failing: "b", err: syscall.ENOSPC, isAlone: true},
		"another host is full":   {failing: "a", err: syscall.ENOSPC},
	} {
		s := newSite(t)
		s.agents[test.failing].writeErr = test.err
		s.members[0].Worker = test.isAlone

		if err := s.read().SaveDespiteFullDisk(t.Context(), s.fleet.FindHost("b")); (err == nil) != test.passes {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// storeFirstRecord gives host a the record of release 0.8.0, which has left a container of "web" there.
func (s *site) storeFirstRecord(fingerprint string) {
	s.agents["a"].blobs[versions.FirstRecordBlob] = fmt.Appendf(nil, `{"format": 1, "id": "first", "hosts": {"a": {"web": [%q]}},
		"services": {"web": {"good": [{"definition": {"image": "x"}, "replicas": {}}]}}}`, fingerprint)
}

func TestFirstRecordCountsIfItExplainsTheContainersBetter(t *testing.T) {
	for name, test := range map[string]struct {
		inParts, inFirst string
		isAdopted        bool
	}{
		"there are no parts":      {inFirst: "other ", isAdopted: true},
		"it has deployed last":    {inParts: "other ", inFirst: "running ", isAdopted: true},
		"the parts are newer":     {inParts: "running ", inFirst: "other "},
		"both know the container": {inParts: "running ", inFirst: "running "},
	} {
		s := newSite(t)
		s.start("a", "web", "running")
		if test.inParts != "" {
			store := s.saveVersions()
			store.Record.Hosts["a"] = versions.Containers{"web": {test.inParts}}
			check(t, store.Save(t.Context()))
		}
		s.storeFirstRecord(test.inFirst)

		if id := s.read().Record.ID; (id == "first") != test.isAdopted {
			t.Errorf("%s: the record has the ID %s", name, id)
		}
	}
}

func TestFirstRecordGoesOnlyAfterAllPartsAreStored(t *testing.T) {
	s := newSite(t)
	s.storeFirstRecord("1 ")
	s.agents["w"].blobs[versions.FirstDeployerBlob] = []byte("first")
	store := s.read()

	s.agents["b"].writeErr = syscall.EIO
	if err := store.Save(t.Context()); err == nil || s.agents["a"].blobs[versions.FirstRecordBlob] == nil {
		t.Errorf("a failed save returns %v, and leaves the blobs %s", err, s.agents["a"].blobs)
	}

	s.agents["b"].writeErr = nil
	s.agents["w"].writeErr = syscall.EIO
	store.WarnOfFailure(store.Save(t.Context()))
	projecttest.Contains(t, "the output", s.printed.String(), "a rollback may not be possible: w: input/output error")

	s.agents["w"].writeErr = nil
	check(t, store.Save(t.Context()))
	if s.agents["a"].blobs[versions.FirstRecordBlob] != nil || s.agents["w"].blobs[versions.FirstDeployerBlob] != nil {
		t.Errorf("the hosts still have %s and %s", s.agents["a"].blobs, s.agents["w"].blobs)
	}
}

func TestOutlineRemembersTheHostOfEachLine(t *testing.T) {
	s := newSite(t)
	store := s.read()
	store.UpdateOutline()
	projecttest.Prints(t, "the members", store.Record.Outline.Members, "map[a:{a a} b:{b b} w:{w w}]")

	// Host b does not answer, and this machine happens to have its name. Host w has left the cluster.
	s.fleet.Hosts = []*fleet.Host{{Facts: survey.Facts{Name: "b", ID: "a", Unlisted: true}}}
	store.members = s.members[:2]

	store.UpdateOutline()
	projecttest.Prints(t, "the members", store.Record.Outline.Members, "map[a:{a a} b:{b b}]")
}

func TestVersionIsEverywhereOnlyWithAllContainers(t *testing.T) {
	s := newSite(t)
	version := &versions.Version{Replicas: map[string][]string{"a": {s.start("a", "web", "1")}}}
	s.start("b", "web", survey.PlaceholderHash)

	store := s.read()
	projecttest.Prints(t, "beside a placeholder", store.IsEverywhere("web", version), "true")
	projecttest.Prints(t, "no version", store.IsEverywhere("db", nil), "false")

	s.start("w", "web", "2")
	projecttest.Prints(t, "beside another version", store.IsEverywhere("web", version), "false")
}
