package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The recording quotes these commands, so add to them but do not edit them.
var (
	whileInUse = []string{
		"network create front --subnet 10.61.0.0/24 --ipv6 --subnet fd61::/64 --label tier=front",
		"container create app --hostname app",
		"network connect front app --alias www -p 8061:80 --expose 443 --label role=web",
		"endpoint create front spare", "service create pool.front", "policy create web.front --to role=web --from all --port 80",
		"network inspect front", "endpoint inspect spare.front", "sandbox inspect app", "service inspect pool.front", "inspect app",
		"ps", "network ls", "endpoint ls", "sandbox ls", "service ls", "policy ls",
		"ps --format json", "network ls --format json", "endpoint ls --format json", "sandbox ls --format json",
		"service ls --format json", "policy ls --format json", "info --format json", "repair --format json",
		"dns www --container app --format json", "why host app:80 --format json", "events --since 0 -n 1 --format json",
	}
	mistakes = []string{"network inspect missing", "network create front", "network rm front", "network create --subnet wrong other"}
	teardown = []string{
		"service unpublish pool.front", "endpoint rm spare.front", "network disconnect front app", "container rm app",
		"network prune --format json", "network create default", "network create -d host host", "network create -d null none",
	}
)

func TestDaemonInterfaces(t *testing.T) {
	d := startDaemon(t, t.TempDir())
	output := d.outputs(whileInUse)
	for _, command := range mistakes {
		_, err := d.try(command)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			output = append(output, fmt.Sprintf("%s: exit code %d", command, exit.ExitCode()))
		}
	}
	recordOrCompare(t, "metrics", metricFacts(string(d.get("/metrics"))))
	recordOrCompare(t, "output", append(output, d.outputs(teardown)...))
	var document openAPI
	check(t, json.Unmarshal(d.get("/openapi.json"), &document))
	recordOrCompare(t, "routes", document.facts())
}

// recordOrCompare records the facts, or compares them with those of the previous release.
func recordOrCompare(t *testing.T, kind string, facts []string) {
	t.Run(kind, func(t *testing.T) {
		if *record != "" {
			interfaces.write(t, kind+".txt", facts)
			return
		}

		var breaks []breakage
		for _, fact := range interfaces.lost(t, kind, facts) {
			breaks = append(breaks, breakage{fact, []string{subjectOf(fact)}})
		}
		reportUnannounced(t, breaks)
	})
}

// factSubject matches the metric, route, query parameter, schema, JSON field or table column that a fact describes.
var factSubject = regexp.MustCompile(`^(libnetwork_\w+)|^[A-Z]+ \S+ query (\S+)|^[A-Z]+ (/\S*)|^schema (\w+) |\.(\w+)(?:\[\]|\.\*)* \S+$|: column \d+ (.+)`)

func subjectOf(fact string) string {
	if match := factSubject.FindStringSubmatch(fact); match != nil {
		return strings.Join(match[1:], "") // only one group matches
	}

	command, _, _ := strings.Cut(fact, ":")
	return "dnet " + command
}

func TestSubjectsOfFacts(t *testing.T) {
	for fact, want := range map[string]string{
		"libnetwork_networks label driver":           "libnetwork_networks",
		"POST /apply query prune":                    "prune",
		"GET /networks/{} 200 application/json Item": "/networks/{}",
		`schema Flow "object"`:                       "Flow",
		`schema Flow.policies[] "string"`:            "policies",
		"inspect a.b: [].endpoints[].name string":    "name",
		"network ls: column 1 NETWORK ID":            "NETWORK ID",
		"endpoint rm a.b: exit code 0":               "dnet endpoint rm a.b",
	} {
		if got := subjectOf(fact); got != want {
			t.Errorf("%s: got %q, want %q", fact, got, want)
		}
	}
}

// outputs runs commands, and describes their JSON fields and table columns.
func (d *daemon) outputs(commands []string) (facts []string) {
	column := regexp.MustCompile(`\S+( \S+)*`)
	for _, command := range commands {
		out, err := d.try(command)
		if err != nil {
			d.t.Log(err) // a break if the previous release has recorded its success
			continue
		}
		facts = append(facts, command+": exit code 0")
		walkJSON(out, func(path string, value any) { facts = append(facts, fmt.Sprintf("%s: %s %T", command, path, value)) })
		if command == "ps" || strings.HasSuffix(command, " ls") {
			header, rows, _ := strings.Cut(out, "\n")
			facts = append(facts, fmt.Sprintf("%s: has rows: %t", command, rows != ""))
			for i, name := range column.FindAllString(header, -1) {
				facts = append(facts, fmt.Sprintf("%s: column %d %s", command, i+1, name))
			}
		}
	}
	return facts
}

func metricFacts(exposition string) (facts []string) {
	label := regexp.MustCompile(`(\w+)="`)
	for line := range strings.SplitSeq(exposition, "\n") {
		if strings.HasPrefix(line, "# TYPE libnetwork_") {
			facts = append(facts, strings.TrimPrefix(line, "# TYPE "))
		} else if name, labels, _ := strings.Cut(line, "{"); strings.HasPrefix(name, "libnetwork_") {
			for _, match := range label.FindAllStringSubmatch(labels, -1) {
				facts = append(facts, name+" label "+match[1])
			}
		}
	}
	return facts
}

type (
	openAPI struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ Name, In string }
			RequestBody body
			Responses   map[string]body
		}
		Components struct{ Schemas map[string]*schema }
	}
	body struct {
		Content map[string]struct{ Schema *schema }
	}
	schema struct {
		Ref                  string `json:"$ref"`
		Type                 json.RawMessage
		Properties           map[string]*schema
		Items                *schema
		AdditionalProperties json.RawMessage // a schema or a boolean
	}
)

// facts lists routes, their parameters and bodies, and the fields of the named schemas.
func (o openAPI) facts() (facts []string) {
	for pattern, operations := range o.Paths {
		for method, operation := range operations {
			route := strings.ToUpper(method) + " " + routeVariable.ReplaceAllString(pattern, "{}")
			for _, parameter := range operation.Parameters {
				if parameter.In != "path" {
					facts = append(facts, route+" "+parameter.In+" "+parameter.Name)
				}
			}
			facts = append(facts, operation.RequestBody.facts(route+" request")...)
			for status, response := range operation.Responses {
				facts = slices.Concat(facts, []string{route + " " + status}, response.facts(route+" "+status))
			}
		}
	}
	for name, s := range o.Components.Schemas {
		facts = append(facts, s.facts("schema "+name)...)
	}
	return facts
}

func (b body) facts(prefix string) (facts []string) {
	for mediaType, content := range b.Content {
		facts = append(facts, content.Schema.facts(prefix+" "+mediaType)...)
	}
	return facts
}

func (s *schema) facts(prefix string) []string {
	if s == nil {
		return nil
	}
	if s.Ref != "" {
		return []string{prefix + " " + path.Base(s.Ref)}
	}
	facts := append(s.Items.facts(prefix+"[]"), strings.Join(strings.Fields(prefix+" "+string(s.Type)), " "))
	for name, property := range s.Properties {
		facts = append(facts, property.facts(prefix+"."+name)...)
	}
	if values := new(schema); json.Unmarshal(s.AdditionalProperties, values) == nil {
		facts = append(facts, values.facts(prefix+".*")...)
	}
	return facts
}
