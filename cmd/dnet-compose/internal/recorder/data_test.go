package recorder

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

const (
	dataPath       = "/srv/app/data"
	dbFile         = `services: {db: {image: x, volumes: ["./data:/data"]}}`
	dbFileOnVolume = `{services: {db: {image: x, volumes: ["data:/data"]}}, volumes: {data: {}}}`
)

func (s *site) describeCopies() []string {
	return lists.Map(s.readRecord().Data, func(entry versions.Copy) string { return fmt.Sprint(entry.State, " on ", entry.Host) })
}

// describeNotices returns HasContainers and DataHosts of each notice on the hosts a and b.
func (s *site) describeNotices() [][]string {
	return lists.Map([]*fakeHost{s.a, s.b}, func(h *fakeHost) []string {
		return lists.Map(h.networks, func(n survey.Network) string {
			notice := versions.ParseNotice(n.Labels)
			return fmt.Sprint(notice.HasContainers, notice.DataHosts)
		})
	})
}

// leaveData deploys the database on host a, and then on host b.
func (s *site) leaveData() {
	for _, hosts := range []string{"a db;b", "a;b db"} {
		s.place(dbFile, hosts)
		s.deploy("1")
	}
}

// runDown removes the containers, and perhaps the volumes, of all hosts.
func (s *site) runDown(removesVolumes bool) error {
	c := s.newCommand(plan.Operate)
	down := BeginDown(s.t.Context(), c.store, c.fleet, c.Project, c.Survey)

	for _, h := range c.fleet.Hosts {
		h.Containers = nil
		s.host(h.Name).containers = nil
		if removesVolumes {
			s.host(h.Name).volumes = nil
		}
	}

	return down.End(s.t.Context(), nil, removesVolumes)
}

func TestOnlyTheCopyThatIsLeftIsMarked(t *testing.T) {
	s := newSite(t, dbFile, "a db;b")
	s.leaveData()

	projecttest.Prints(t, "the copies", s.describeCopies(), "[superseded on a live on b]")
	projecttest.Prints(t, "the notices", s.describeNotices(), "[[true [b]] [true []]]")
	projecttest.Prints(t, "the output", s.takeOutput(), "")
	if left, live := s.a.places[dataPath].Mark, s.b.places[dataPath].Mark; left == nil || left.Successor != "b" || live != nil {
		t.Errorf("the left copy has the mark %+v, and the live one %+v", left, live)
	}
}

func TestLiveCopyOnSharedStorageIsNotMarked(t *testing.T) {
	s := newSite(t, dbFile, "a db;b")
	s.b.places = s.a.places
	s.leaveData()

	if mark := s.b.places[dataPath].Mark; mark != nil {
		t.Errorf("the live copy has the mark %+v", mark)
	}
}

func TestCopyThatCannotBeMarkedIsReportedOnce(t *testing.T) {
	s := newSite(t, dbFile, "a db;b")
	s.a.failing = "mark"
	s.leaveData()
	projecttest.Contains(t, "the output", s.takeOutput(), `a: cannot mark "/srv/app/data" as superseded`)

	s.deploy("2")
	projecttest.Prints(t, "the next output", s.takeOutput(), "")
}

func TestRecordHasOnlyTheStampsThatHostsHaveStored(t *testing.T) {
	future := time.Now().AddDate(10, 0, 0).UnixMilli()
	want := fmt.Sprint(map[string]int64{versions.StampKey("b", "/state"): future + 1})

	s := newSite(t, dbFile, "a;b db")
	s.b.blobs[versions.StampBlob] = strconv.AppendInt(nil, future, 10)
	s.deploy("1")
	projecttest.Prints(t, "the stamps", s.readRecord().Stamps, want)
	projecttest.Prints(t, "the stamp on the host", string(s.b.blobs[versions.StampBlob]), fmt.Sprint(future+1))

	s.b.failing = "write " + versions.StampBlob
	s.deploy("2")
	projecttest.Prints(t, "after a failure, the stamps", s.readRecord().Stamps, want)
}

func TestNoticeStaysUntilItsSuccessorExists(t *testing.T) {
	s := newSite(t, dbFile, "a;b db")
	s.newCommand(plan.Deploy).begin()
	projecttest.Prints(t, "before the first container, the notices", s.describeNotices(), "[[true []] [true []]]")

	s.a.failing = "POST /networks"
	s.deploy("1")
	projecttest.Prints(t, "the notices", s.describeNotices(), "[[true []] [true []]]")
	projecttest.Contains(t, "the output", s.takeOutput(), "a plain docker compose may not learn where project app runs")

	s.a.failing = "DELETE /networks"
	s.deploy("1")
	projecttest.Contains(t, "the output", s.takeOutput(), "a plain docker compose may not learn where project app runs")

	s.a.failing = ""
	s.deploy("1")
	projecttest.Prints(t, "the notices", s.describeNotices(), "[[true [b]] [true []]]")
}

func TestDownForgetsOnlyTheDataThatItRemoves(t *testing.T) {
	for name, test := range map[string]struct {
		file           string
		removesVolumes bool
		want           string
	}{
		"a volume":              {dbFileOnVolume, false, "[live on b] [[false [b]] []]"},
		"a removed volume":      {dbFileOnVolume, true, "[] [[] []]"},
		"a path, which remains": {dbFile, true, "[live on b] [[false [b]] []]"},
	} {
		s := newSite(t, test.file, "a;b db")
		s.deploy("1")
		s.check(s.runDown(test.removesVolumes))

		projecttest.Prints(t, name, fmt.Sprint(s.describeCopies(), s.describeNotices()), test.want)
	}
}

func TestPlainDownRemembersALostVolume(t *testing.T) {
	s := newSite(t, dbFileOnVolume, "a;b db")
	s.deploy("1")

	s.b.volumes = nil
	s.check(s.runDown(false))

	projecttest.Prints(t, "the copies", s.describeCopies(), "[live on b]")
}

func TestDownKeepsAVolumeThatItCannotCheck(t *testing.T) {
	s := newSite(t, dbFileOnVolume, "a;b db")
	s.deploy("1")

	s.b.failing = "GET /volumes"
	if s.runDown(true) == nil {
		t.Error("down succeeds")
	}
	projecttest.Prints(t, "the copies", s.describeCopies(), "[live on b]")
}

func TestDownRecordsWhereAnEarlierReleaseHasLeftTheData(t *testing.T) {
	s := newSite(t, dbFile, "a;b db")
	c := s.newCommand(plan.Deploy).replaceContainers()
	c.store.Record.Services["db"] = &versions.ServiceVersions{Current: &versions.Version{}}
	s.check(c.store.Save(t.Context()))

	c = s.newCommand(plan.Operate)
	BeginDown(t.Context(), c.store, c.fleet, c.Project, c.Survey)

	projecttest.Prints(t, "the copies", s.describeCopies(), "[live on b]")
	projecttest.Prints(t, "the notices", s.describeNotices(), "[[true [b]] [true []]]")
	projecttest.Prints(t, "whether the record has an outline", s.readRecord().Outline != nil, "true")
}

func TestDownWithoutARecordLeavesNone(t *testing.T) {
	for isOfOtherLogin, want := range map[bool]string{false: "[[] []]", true: "[[false [b]] []]"} {
		s := newSite(t, dbFile, "a;b db")
		if isOfOtherLogin {
			s.deploy("1")
		}
		s.newCommand(plan.Deploy).replaceContainers()
		clear(s.a.blobs)
		clear(s.b.blobs)

		s.check(s.runDown(true))
		projecttest.Prints(t, "the notices", s.describeNotices(), want)
		projecttest.Prints(t, "the number of blobs", len(s.a.blobs)+len(s.b.blobs), "0")
	}
}
