package deploy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestEveryVerbRefusesAfterAReturnToASnapshot(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		revert := s.Snapshot("host2")
		s.place(strings.Replace(databaseOfApp, "image: app", "image: app, environment: {VERSION: two}", 1), beforeTheMove)
		s.succeeds("up")
		s.succeeds("stop")
		revert()

		for _, line := range []string{"up", "create", "scale db=1", "start", "restart", "run db"} {
			s.fails(line, "its data on host2, which was restored from a snapshot", "up --leave-data db")
			s.did("")
		}

		s.succeeds("down") // it stores the record on the host, and must not vouch for the old container
		s.fails("up", "was restored from a snapshot")

		s.succeeds("up --leave-data db")
		s.succeeds("down")
		s.succeeds("up")
		s.servesRow("host2", "old")
	})
}

func TestWorkerReturnsToASnapshot(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host3").worker = true
		revert := s.Snapshot("host3")
		s.moveDatabase()
		revert()

		s.fails("up", "its data on host3, which was restored from a snapshot", "host2 still has the copy that was superseded")
	})
}

func TestTaskRunsWhereTheLiveCopyIs(t *testing.T) {
	const file = "{services: {db: {image: app, volumes: ['data:/data']}, " +
		"backup: {image: app, profiles: [tools], volumes: ['data:/data:ro']}}, volumes: {data: {}}}"

	withSite(t, func(s *fakeSite) {
		s.moveDatabase()
		s.place(file, afterTheMove)
		if output, host := s.RunTask("backup"); host != "host3" {
			s.t.Errorf("the task runs on %q:\n%s", host, output)
		}

		s.succeeds("run --on=host3 backup")
		s.fails("run --on=host2 backup", "without the live copy of volume app_data, which is on host3", "--on host3")

		s.place(file, "host1 backup;host2;host3 db")
		s.fails("run backup", "put it on that host's line")
	})
}

// listNotices describes what each host tells the plugin.
func (s *fakeSite) listNotices() string {
	var all []string
	for _, h := range s.hosts {
		var notices []string
		for _, n := range slices.DeleteFunc(slices.Clone(h.networks), isProjectNetwork) {
			notice := versions.ParseNotice(n.Labels)
			notices = append(notices, fmt.Sprint(notice.HasContainers, notice.DataHosts))
		}
		all = append(all, strings.Join(notices, " and "))
	}

	return strings.Join(all, "|")
}

func TestNoticesFollowTheProject(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")

		for _, step := range []struct {
			hosts, line, want string
			isOtherLogin      bool
		}{
			{hosts: beforeTheMove, line: "down", want: "||"},
			{hosts: beforeTheMove, line: "up --dry-run", want: "||"},
			{hosts: beforeTheMove, line: "up", want: "true [host2]|true []|true [host2]"},
			{hosts: afterTheMove, line: move, want: "true [host3]|true [host3]|true []"},
			{hosts: afterTheMove, line: "down", want: "false [host3]|false [host3]|"},
			{hosts: afterTheMove, line: "down", want: "false [host3]|false [host3]|", isOtherLogin: true},
			{hosts: afterTheMove, line: "up", want: "true [host3]|true [host3]|true []"},
			{hosts: afterTheMove, line: "down --volumes", want: "||"},
		} {
			s.place(databaseOfApp, step.hosts)
			s.UseOtherLogin(step.isOtherLogin)
			s.succeeds(step.line)

			if got := s.listNotices(); got != step.want {
				s.t.Errorf("after %s, the notices are %s, want %s", step.line, got, step.want)
			}
		}
	})
}

func TestMarkFollowsTheLiveCopy(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.moveDatabase()
		original := s.host("host2").volumes["app_data"]
		if original.mark == nil || original.mark.Successor != "host3" {
			s.t.Fatalf("the original has the mark %+v", original.mark)
		}

		s.place(databaseOfApp, beforeTheMove)
		s.succeeds("up --leave-data db")
		if left := s.host("host3").volumes["app_data"]; original.mark != nil || left.mark == nil {
			s.t.Errorf("the live copy has the mark %+v, and the other %+v", original.mark, left.mark)
		}
	})
}

func TestMoveStopsIfItsResultIsNotRecorded(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.place(databaseOfApp, afterTheMove)

		s.failsWrite = func(host, blob string, data []byte) error {
			if host == "host1" && blob == versions.PartBlob && strings.Contains(string(data), string(versions.Superseded)) {
				return errors.New("input/output error")
			}
			return nil
		}
		s.fails(move, "to finish the move, run the command again")
		s.serves("host3", "")

		s.failsWrite = nil
		s.succeeds(move)
		s.servesRow("host3", "old")
	})
}

func TestMoveOffAFullDisk(t *testing.T) {
	for full, succeeds := range map[string]bool{"host2": true, "host3": false} {
		withSite(t, func(s *fakeSite) {
			s.deployDatabase()
			s.place(databaseOfApp, afterTheMove)

			s.failsWrite = func(host, _ string, _ []byte) error { return map[string]error{full: syscall.ENOSPC}[host] }
			s.outcome(succeeds, move, nil)
			s.servesRow(map[bool]string{true: "host3", false: "host2"}[succeeds], "old")
		})
	}
}

func TestFullDiskOnlyWarnsOfTheRecordOfImages(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.Image("host1", "app", "2")

		s.failsWrite = func(_, blob string, _ []byte) error { return map[string]error{record.RecordBlob: syscall.ENOSPC}[blob] }
		s.place(databaseOfApp, afterTheMove)
		s.succeeds(move, "its disk is full, so the choice of images is not recorded")
	})
}

func TestStartFindsAServiceWhoseLineWasNotDeployed(t *testing.T) {
	const file = "services: {web: {image: app}, cache: {image: app}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(file, "host1 web;host2 cache;host3")
		s.succeeds("up")
		s.place(file, "host1 web;host2;host3 cache")
		s.succeeds("up web")

		s.succeeds("stop")
		s.succeeds("start", `service "cache" is left as it is on host2`)

		s.via("host1", func() { s.succeeds("start") })
		s.serves("host2", "app-cache-1 restarts no")
	})
}
