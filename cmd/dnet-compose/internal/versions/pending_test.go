package versions

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// parseHosts returns the containers of the service "web". In "a=1,2 b=", host a has two fingerprints, and host b has none.
func parseHosts(text string) map[string]Containers {
	hosts := map[string]Containers{}
	for entry := range strings.FieldsSeq(text) {
		id, fingerprints, _ := strings.Cut(entry, "=")

		hosts[id] = Containers{}
		if fingerprints != "" {
			hosts[id]["web"] = strings.Split(fingerprints, ",")
		}
	}

	return hosts
}

// parseVersion returns a version whose ID is a text such as "v2" or "v2+files": its definition, and the checksum of its files.
func parseVersion(id string) *Version {
	sum, files, _ := strings.Cut(id, "+")

	return &Version{ID: id, Sum: sum, Traits: Traits{Mounts: []Mount{{Root: "/conf", Sum: files}}}}
}

// newDeployedRecord returns a record in which "web" has had v1, and now runs v2, on the hosts a and b.
func newDeployedRecord() *Record {
	deployed := func(number string) *Version {
		v := parseVersion("v" + number)
		v.Commit = "commit" + number
		v.Deployed = time.Unix(1, 0)
		v.Replicas = map[string][]string{"a": {number}, "b": {number}}
		return v
	}

	r := NewRecord()
	r.Services["web"] = &ServiceVersions{Current: deployed("2"), Previous: deployed("1")}
	r.Hosts = parseHosts("a=2 b=2")
	r.LastDeployment = &Deployment{Commit: "commit2"}

	return r
}

// change is a command that gives the service "web" of newDeployedRecord its next version.
type change struct {
	next string
	// before and after are for parseHosts. before defaults to the record's containers.
	before, after string

	fails, wasUnhealthy, keepsContainers, isRollback bool
	// hasNewFiles is true if the plan has other files for the containers, and gotFiles if host a has got the planned files.
	hasNewFiles, gotFiles bool
}

func (c change) apply(r *Record) (changed []string) {
	webIf := map[bool][]string{true: {"web"}}

	r.Begin(PendingDeployment{
		Deployment:      Deployment{Commit: "commit3"},
		Next:            map[string]*Version{"web": parseVersion(c.next)},
		Healthy:         webIf[!c.wasUnhealthy],
		NewFiles:        webIf[c.hasNewFiles],
		KeepsContainers: c.keepsContainers,
		IsRollback:      c.isRollback,
	}, parseHosts(cmp.Or(c.before, "a=2 b=2")))

	return r.Settle(Outcome{Succeeded: !c.fails, Containers: parseHosts(c.after), GotFiles: map[string][]string{"a": webIf[c.gotFiles]}})
}

func TestRollbackTargetAfterACommand(t *testing.T) {
	const unchanged = "v2 map[a:[2] b:[2]], back to v1, changed []"

	for name, test := range map[string]struct {
		change
		want string
	}{
		"an update":            {change{next: "v3", after: "a=3 b=3"}, "v3 map[a:[3] b:[3]], back to v2, changed [web]"},
		"of a broken version":  {change{next: "v3", after: "a=3 b=3", wasUnhealthy: true}, "v3 map[a:[3] b:[3]], back to v1, changed [web]"},
		"that fails halfway":   {change{next: "v3", after: "a=3 b=2", fails: true}, "v3 map[a:[3]], back to v2, changed [web]"},
		"within one host":      {change{next: "v3", after: "a=2,3 b=2", fails: true}, "v3 map[], back to v2, changed [web]"},
		"that leaves no trace": {change{next: "v3", after: "a=2 b=2", fails: true}, "v3 map[], back to v2, changed [web]"},
		"only on a new host": {
			change{next: "v3", before: "a=2 b=2 c=", after: "a=2 b=2 c=3", keepsContainers: true}, "v3 map[c:[3]], back to v2, changed [web]",
		},

		"nothing new":                  {change{next: "v2", after: "a=2 b=2"}, unchanged},
		"nothing new, and a failure":   {change{next: "v2", after: "a=2 b=2", fails: true}, unchanged},
		"a host that is left out":      {change{next: "v2", before: "a=2", after: "a=2 b=9"}, unchanged},
		"no container is recreated":    {change{next: "v3", after: "a=2 b=2", keepsContainers: true}, unchanged},
		"a rollback that has no trace": {change{next: "v1", after: "a=2 b=2", fails: true, isRollback: true}, unchanged},
		"another text, same container": {change{next: "v3", after: "a=2 b=2"}, "v3 map[a:[2] b:[2]], back to v1, changed []"},

		// Another release of Compose gives the same settings another hash.
		"a replica with another hash": {change{next: "v2", after: "a=2,4 b=2"}, "v2 map[a:[2 4] b:[2]], back to v1, changed []"},
		"that scale adds":             {change{next: "v2", after: "a=2,4 b=2", keepsContainers: true}, "v2 map[a:[2 4] b:[2]], back to v1, changed []"},
		"that was there before":       {change{next: "v2", before: "a=2,4 b=2", after: "a=2,4 b=2"}, "v2 map[a:[2 4] b:[2]], back to v1, changed []"},
		"a replica of a new version":  {change{next: "v3", after: "a=2,3 b=2", keepsContainers: true}, "v3 map[], back to v2, changed [web]"},

		"one more host":  {change{next: "v2", before: "a=2 b=2 c=", after: "a=2 b=2 c=2"}, "v2 map[a:[2] b:[2] c:[2]], back to v1, changed []"},
		"an unused host": {change{next: "v2", before: "a=2 b= c=", after: "a=2 b= c=2"}, "v2 map[a:[2] c:[2]], back to v1, changed []"},
		"one host less":  {change{next: "v2", before: "a=2 b=2 c=", after: "a=2 b= c="}, "v2 map[a:[2]], back to v1, changed []"},
		"a move":         {change{next: "v2", before: "a=2 b=2 c=", after: "a=2 b= c=2"}, "v2 map[a:[2] c:[2]], back to v2, changed [web]"},

		"other files": {
			change{next: "v2+new", after: "a=2 b=2", keepsContainers: true, gotFiles: true}, "v2+new map[a:[2]], back to v2, changed [web]",
		},
		"files of a successful up":    {change{next: "v2+new", after: "a=2 b=2"}, "v2+new map[a:[2] b:[2]], back to v2, changed [web]"},
		"files that do not arrive":    {change{next: "v2+new", after: "a=2 b=2", keepsContainers: true, hasNewFiles: true}, unchanged},
		"files that the host has had": {change{next: "v2", after: "a=2 b=2", gotFiles: true}, unchanged},
		"another secret":              {change{next: "v2", after: "a=2 b=2", hasNewFiles: true, gotFiles: true}, "v2 map[a:[2] b:[2]], back to v2, changed [web]"},
	} {
		r := newDeployedRecord()
		changed := test.apply(r)

		web := r.Of("web")
		projecttest.Prints(t, name, fmt.Sprintf("%s %v, back to %s, changed %v", web.Current.ID, web.Current.Replicas, web.Previous.ID, changed), test.want)
		projecttest.Prints(t, name+": the last change", r.LastDeployment.Commit, map[bool]string{true: "commit3", false: "commit2"}[len(changed) > 0])
	}
}

func TestRollbackIsNotTheLastChange(t *testing.T) {
	r := newDeployedRecord()
	changed := change{next: "v1", after: "a=1 b=1", wasUnhealthy: true, isRollback: true}.apply(r)

	projecttest.Prints(t, "the changed services", changed, "[web]")
	projecttest.Prints(t, "the last change", r.LastDeployment.Commit, "commit2")
}

func TestVersionRunsOnAfterScalingDown(t *testing.T) {
	v := &Version{Replicas: map[string][]string{"a": {"2", "4"}}}

	for fingerprints, want := range map[string]bool{"2 4": true, "2": true, "2 3": false, "": false} {
		if got := v.RunsOn("a", strings.Fields(fingerprints)); got != want {
			t.Errorf("RunsOn(%q) is %t", fingerprints, got)
		}
	}
}

func TestFirstDeploymentHasNoRollbackTarget(t *testing.T) {
	r := NewRecord()
	change{next: "v1", before: "a=", after: "a=1"}.apply(r)

	if web := r.Of("web"); !web.Current.RunsOn("a", []string{"1"}) || web.Previous != nil || web.Current.HasWorked {
		t.Errorf("the versions are %+v and %+v", web.Current, web.Previous)
	}
}

func TestVersionKeepsItsHistoryWithItsContainers(t *testing.T) {
	for name, test := range map[string]struct {
		change
		// want has the ID, the commit, HasWorked and IsJob.
		want string
	}{
		"the same version":      {change{next: "v2", after: "a=2 b=2"}, "kept commit2 true true"},
		"in new containers":     {change{next: "v2", after: "a=4 b=4"}, "kept commit2 true true"},
		"another text":          {change{next: "v3", after: "a=2 b=2"}, "v3 commit2 true true"},
		"the previous one runs": {change{next: "v1", before: "a=1 b=1", after: "a=1 b=1", wasUnhealthy: true}, "v1 commit1 false false"},
		"unknown containers":    {change{next: "v3", before: "a=2 b=7", after: "a=2 b=7"}, "v3 commit2 true true"},
		"an update of one host": {change{next: "v3", after: "a=3 b=2"}, "v3  false false"},
	} {
		r := newDeployedRecord()
		r.Of("web").Current.ID = "kept"
		r.Of("web").Current.IsJob = true
		test.apply(r)

		v := r.Of("web").Current
		projecttest.Prints(t, name, fmt.Sprintf("%s %s %t %t", v.ID, v.Commit, v.HasWorked, v.IsJob), test.want)
	}
}

func TestOutcomeSaysWhichVersionsHaveWorked(t *testing.T) {
	r := NewRecord()
	next := map[string]*Version{"web": parseVersion("web"), "job": parseVersion("job")}

	r.Begin(PendingDeployment{Next: next}, parseHosts("a="))
	r.Settle(Outcome{Containers: map[string]Containers{"a": {"web": {"1"}, "job": {"1"}}}, Running: []string{"web"}, Completed: []string{"job"}})

	for service, want := range map[string]string{"web": "true false", "job": "false true"} {
		v := r.Of(service).Current
		projecttest.Prints(t, "HasWorked and IsJob of "+service, fmt.Sprint(v.HasWorked, v.IsJob), want)
	}
}

func TestRemovalOfAnOrphanIsAChange(t *testing.T) {
	r := NewRecord()
	r.Begin(PendingDeployment{}, map[string]Containers{"a": {"orphan": {"1"}, "other": {"1"}}})

	projecttest.Prints(t, "the changed services", r.Settle(Outcome{Containers: map[string]Containers{"a": {"other": {"1"}}}}), "[orphan]")
	projecttest.Prints(t, "the changes of a settled record", r.Settle(Outcome{}), "[]")
}

func TestSettingsFollowTheContainers(t *testing.T) {
	old := encode("old")
	planned := encode("planned")

	r := NewRecord()
	r.NoteSettings("web", "stays", old)
	r.NoteSettings("web", "goes", old)
	r.NoteSettings("orphan", "goes", old)

	pending := PendingDeployment{Settings: map[string]map[string]string{"a": {"web": r.SumSettings(planned)}}}
	r.Begin(pending, map[string]Containers{"a": {"web": {"goes image", "stays image"}}})
	r.Settle(Outcome{Containers: map[string]Containers{"a": {"web": {"new image", "stays image"}}}})

	if !r.HasSettings("web", "stays", old) || !r.HasSettings("web", "new", planned) {
		t.Errorf("the settings of a container are missing from %v", r.Settings)
	}
	if r.HasSettings("web", "stays", planned) || r.HasSettings("web", "goes", old) || len(r.Settings) != 1 {
		t.Errorf("the settings %v fit no container", r.Settings)
	}

	r.Begin(PendingDeployment{}, parseHosts("a="))
	r.Settle(Outcome{})
	if !r.HasSettings("web", "stays", old) {
		t.Error("the settings on a host that has stopped answering are lost")
	}
}

func TestForeignContainersAreFound(t *testing.T) {
	for hosts, want := range map[string]string{"a=2 b=2": "[]", "a= b=2": "[]", "a=2 unknown=9": "[]", "a=2 b=2,9": "[web]"} {
		projecttest.Prints(t, hosts, newDeployedRecord().FindForeign(parseHosts(hosts)), want)
	}
}
