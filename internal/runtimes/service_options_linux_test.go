package runtimes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// spelling is how users write one value of a field of cnm.ServiceOptions.
type spelling struct {
	value any
	// key is the option's key in the REST API, and fileKey the one in a declaration, if it differs.
	key, fileKey string
	// on is the option's value in JSON, and off is the JSON value that clears it in an update. off is empty if the option cannot change.
	on, off string
	// flag is the option's flag in "dnet service update".
	flag string
	// label is the container label for the option, and labelOn and labelOff are its values. If the option has no label, unlabelled gives
	// the reason.
	label, labelOn, labelOff, unlabelled string
}

func spellings(hostName string) map[string]spelling {
	return map[string]spelling{
		"HealthCheck": {value: "tcp:80", key: "health_check", on: `"tcp:80"`, off: `""`, flag: "--check", label: labelCheck, labelOn: "tcp:80"},
		"Affinity": {
			value: true, key: "session_affinity", on: `"ClientIP"`, off: `"None"`, flag: "--session-affinity",
			label: labelAffinity, labelOn: "ClientIP", labelOff: "None",
		},
		"PreferLocal": {
			value: true, key: "prefer_local", on: "true", off: "false", flag: "--prefer-local",
			label: labelPreferLocal, labelOn: "true", labelOff: "false",
		},
		"RoundRobin": {value: true, key: "endpoint_mode", on: `"dnsrr"`, unlabelled: "a service that exists cannot change its mode"},
		"ServicePorts": {
			value: []cnm.ServicePort{{Name: "dns", Port: cnm.Port{Protocol: uint8(netstate.UDP), Port: 53}}},
			key:   "ports", fileKey: "named_ports", on: `["dns=53/udp"]`, off: "[]", flag: "--port", unlabelled: "Compose's networks have no SRV records",
		},
		"IngressHosts": {
			value: []string{hostName}, key: "ingress_hosts", fileKey: "publish_on", on: fmt.Sprintf("[%q]", hostName), off: "[]", flag: "--publish-on",
			unlabelled: "a container does not choose among the hosts",
		},
	}
}

// Each field of cnm.ServiceOptions is copied by hand in many places. This test fails if one of these places misses a field.
func TestEveryServiceOption(t *testing.T) {
	hostName, err := os.Hostname()
	ok(t, err)
	all, labelled := spellings(hostName), make(map[string]bool)
	for _, field := range reflect.VisibleFields(reflect.TypeFor[cnm.ServiceOptions]()) {
		s, known := all[field.Name]
		if !known || (s.label == "") == (s.unlabelled == "") {
			t.Errorf(`%s needs a row in spellings, with a label or the reason for none; see "A new service option" in CONTRIBUTING.md`, field.Name)
			continue
		}
		labelled[s.label] = true
		var set cnm.ServiceOptions
		reflect.ValueOf(&set).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(s.value))
		if set.Equal(cnm.ServiceOptions{}) {
			t.Errorf("ServiceOptions.Equal ignores %s", field.Name)
		}
		for way, follow := range map[string]func(optionLab){"create": optionLab.createAndUpdate, "apply": optionLab.apply, "label": optionLab.setByLabel} {
			if way == "label" && s.label == "" {
				continue
			}
			t.Run(field.Name+"/"+way, func(t *testing.T) {
				rig.Run(t, 2, func(c *rig.Cluster) { follow(optionLab{c, c.CreateNetwork("shop", false), s, set}) })
			})
		}
	}
	for _, l := range serviceLabels() {
		if l.option != nil && !labelled[l.key] {
			t.Errorf("the label %s is in no row of spellings", l.key)
		}
	}
}

// optionLab follows one option of the service web.shop on two hosts.
type optionLab struct {
	*rig.Cluster
	shop *engine.Network
	spelling
	set cnm.ServiceOptions
}

func (l optionLab) try(host int, method, path, body string) (status int, answer string) {
	request, recorder := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	httpserver.New(httpserver.Options{Engine: l.Hosts()[host].Engine}).ServeHTTP(recorder, request)
	return recorder.Code, recorder.Body.String()
}

// call makes a request that must succeed, and returns the answer without white space between its tokens.
func (l optionLab) call(host int, method, path, body string) string {
	l.T.Helper()
	status, answer := l.try(host, method, path, body)
	if status >= http.StatusBadRequest {
		l.T.Fatalf("%s %s %s: %d %s", method, path, body, status, answer)
	}
	compact, _ := json.Marshal(json.RawMessage(answer)) // some answers are empty
	return string(compact)
}

func (l optionLab) inFile() string {
	if l.fileKey != "" {
		return fmt.Sprintf("%q:%s", l.fileKey, l.on)
	}
	return l.inRequest(l.on)
}

func (l optionLab) inRequest(value string) string { return fmt.Sprintf("%q:%s", l.key, value) }

// want checks that both hosts balance by the option, and show it in inspect and get, or that they all lack it.
func (l optionLab) want(after string, on bool) {
	l.T.Helper()
	l.Advance(time.Second)
	var want cnm.ServiceOptions
	if on {
		want = l.set
	}
	for i, h := range l.Hosts() {
		got := cnm.DirectoryOf(h.View(), l.shop.ID).Service("web")
		if got.ID == "" || fmt.Sprintf("%+v", got.ServiceOptions) != fmt.Sprintf("%+v", want) { // Equal is under test too
			l.T.Errorf("after %s, %s has %+v; want the options %+v", after, h, got, want)
		}
		for path, text := range map[string]string{"/balanced-services/web.shop": l.inRequest(l.on), "/apply": l.inFile()} {
			if answer := l.call(i, "GET", path, ""); strings.Contains(answer, text) != on {
				l.T.Errorf("after %s, GET %s on %s should have %s: %t, and is %s", after, path, h, text, on, answer)
			}
		}
	}
}

func (l optionLab) createAndUpdate() {
	create := `{"name": "web", "network": "shop", ` + l.inRequest(l.on) + "}"
	l.call(0, "POST", "/balanced-services", create)
	l.want("create", true)
	l.Hosts()[0].Stop()
	l.Hosts()[0].Start()
	l.want("a restart", true)
	if l.off == "" {
		return
	}
	if _, answer := l.try(0, "POST", "/balanced-services", create); !strings.Contains(answer, l.flag) {
		l.T.Errorf("a second create does not advise %s: %s", l.flag, answer)
	}
	l.call(1, "POST", "/balanced-services/web.shop/update", `{"aliases": ["www"]}`)
	l.want("an update of something else on the other host", true)
	l.call(0, "POST", "/balanced-services/web.shop/update", "{"+l.inRequest(l.off)+"}")
	l.want("an update that clears it", false)
	l.call(1, "POST", "/balanced-services/web.shop/update", "{"+l.inRequest(l.on)+"}")
	l.want("an update that sets it", true)
}

func (l optionLab) apply() {
	const plain = `{"owner": "file", "services": {"web": {"network": "shop"}}}`
	file := strings.Replace(plain, `"shop"`, `"shop", `+l.inFile(), 1)
	l.call(0, "POST", "/apply", file)
	l.want("apply", true)
	if l.off == "" {
		if status, answer := l.try(1, "POST", "/apply", plain); status != http.StatusForbidden {
			l.T.Errorf("apply without it: %d %s", status, answer)
		}
		return
	}
	l.call(1, "POST", "/apply", plain)
	l.want("apply without it", false)
	l.call(0, "POST", "/apply", file)
	l.want("apply with it again", true)
}

func (l optionLab) setByLabel() {
	started := 0
	start := func(host int, labels map[string]string) {
		labels[labelService] = "web"
		s, err := parseService(labels, nil)
		ok(l.T, err)
		h, name := l.Hosts()[host], fmt.Sprint("web", started)
		started++
		f := &follower{Options: Options{Engine: h.Engine}}
		ok(l.T, f.declareOptions(l.T.Context(), s, []*cnm.Endpoint{h.MustAttach(l.shop, engine.Endpoint{Name: name}).Endpoint}))
	}
	start(0, map[string]string{l.label: l.labelOn})
	l.want("the label", true)
	start(1, map[string]string{})
	l.want("a container without the label", true)
	if l.labelOff != "" {
		start(1, map[string]string{l.label: l.labelOff})
		l.want("the label that clears it", false)
	}
}
