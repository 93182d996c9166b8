package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
)

// The titles of the promises that a runtime has a limit for.
const (
	rowQuiet          = "`doctor` reports no problems on a healthy setup"
	rowHostName       = "Its host name resolves"
	rowListed         = "`dnet ps` lists it by name"
	rowPort           = "`-p` publishes a port"
	rowWhyPort        = "`why` traces connections to a port published with `-p`"
	rowKillSwitch     = "`doctor` finds a firewall inside it that blocks its DNS queries"
	rowServiceLabels  = "Labels declare a service and its health check"
	rowPublishLabel   = "Labels publish a service"
	rowLabelsReported = "Its service labels take effect, or `doctor` reports those that do not"
	rowImageRights    = "`doctor` reports when a policy ignores a label inherited from its image"
	rowHealthcheck    = "While its `HEALTHCHECK` fails, it gets no new connections"
	rowPause          = "While it is paused, it gets no new connections"
	rowVIPName        = "The service's name resolves to the VIP"
	rowReload         = "After a reload signal, it keeps its open connections and still gets new ones"
	rowStop           = "After a stop signal, it keeps its open connections, and new ones go to ready backends"
	rowDisabledStop   = "After `dnet service disable`, stopping it does not break its open connections"
	rowDisconnect     = "`network disconnect` resets its connections"
	rowIngressLabels  = "A policy selects it by its labels"
	rowSourceLabels   = "A policy allows connections from it by its labels"
	rowEgressLabels   = "An egress policy selects it by its labels"
)

// scenes are the rows of the matrix. The first scene runs before the others, and its container is their client on the same host.
func scenes() []scene {
	return []scene{
		{container: "near", port: 8000, promises: []promise{
			{rowQuiet, "--label origin=operator", doctorIsQuiet},
		}},
		{container: "web", promises: []promise{
			{"Its name resolves", "", resolves("echo NAME")},
			{"Its alias resolves", "", resolves("echo ALIAS")},
			{rowHostName, "--hostname rabbit", resolves("echo rabbit")},
			{"Its short ID resolves", "", resolves("short_id NAME")},
			{"It resolves container names, service names and external names", "", resolvesOthers},
			{rowListed, "", isListed},
			{rowPort, "-p 8010:7 -p 8010:7/udp", publishesPort},
			{"`why` traces its connections", "", whyArrives},
			{rowWhyPort, "", whyArrivesAtPort},
			{"`flows` shows its connections", "", flowsAreRecorded},
			{"`doctor` finds an extra address on its interface whose packets the source check drops", "", doctorFindsExtraAddress},
			{rowKillSwitch, "", doctorFindsKillSwitch},
		}},
		{container: "api", promises: []promise{
			{rowServiceLabels, "--label dnet.service=shop --label dnet.service.check=http:80/open", labelsDeclareService},
			{rowPublishLabel, "--label dnet.service.publish=8011:7", labelsPublishService},
			{rowLabelsReported, "", labelsWorkOrAreReported},
			{rowImageRights, "", doctorFindsImageRights},
			{"`doctor` finds a backend that refuses connections", "", doctorFindsRefusal},
		}},
		{container: "app", port: 8001, promises: []promise{
			{rowHealthcheck, "--health-cmd 'cat /srv/app/healthy' --health-interval 1s --health-retries 1", followsRuntimeHealth},
			{"While the service's `--check` fails, it gets no new connections", "", followsServiceCheck},
			{rowPause, "", followsPause},
			{"Removing it closes its connections", "", endsConnections("remove NAME")},
		}},
		{container: "cache", port: 8002, promises: []promise{
			{"As a backend, it gets connections through the VIP and through the published port on every host", "", isBackend},
			{rowVIPName, "", resolvesToVIP},
			{"The DNS answer for `tasks.NAME` includes its address", "", isInTasks},
			{rowReload, "", survivesReload},
		}},
		{container: "worker", port: 8003, promises: []promise{
			{rowStop, "", stopsGracefully("stop NAME")},
			{"After a restart, it becomes a backend again", "", returns},
			{rowDisabledStop, "", stopsGracefully("dnet service disable --local NAME; stop NAME")},
		}},
		{container: "queue", port: 8004, promises: []promise{
			{"`drain` waits for connections to the VIP", "", drainWaits((*subject).toVIP)},
			{"`drain` waits for connections to the published port", "", drainWaits((*subject).toPort)},
		}},
		{container: "mail", port: 8005, promises: []promise{
			{"`drain` resets connections that are still open when the drain period ends", "", drainResets},
			{rowDisconnect, "", endsConnections("disconnect NAME")},
		}},
		{container: "db", port: 8006, alone: true, promises: []promise{
			{"`why` traces connections to its service", "", whyArrivesAtService},
			{"A policy selects it by `name=`", "", isGuarded("name=db")},
			{rowIngressLabels, "--label role=db", isGuarded("role=db")},
			{rowSourceLabels, "", isAdmitted},
			{"`why` and `flows` name the policy that drops a connection", "", ingressDropIsExplained},
		}},
		{container: "builder", promises: []promise{
			{"An egress policy selects it by `name=`", "", isConfined("name=builder")},
			{rowEgressLabels, "--label role=build", isConfined("role=build")},
			{"An egress policy allows a destination by DNS name", "", reachesAllowedName},
			{"`why` and `flows` name the egress policy that drops a connection", "", egressDropIsExplained},
			{"`doctor` finds an interface in it that bypasses egress policies", "", doctorFindsUnfilteredLink},
		}},
	}
}

// fromBothHosts returns the routes to a name or address from a container on each host.
func (s *subject) fromBothHosts(host string) []route {
	return []route{s.near.to(s.expand(host)), s.far.to(s.expand(host))}
}

// atBothHosts returns the routes of an outside client to a port of each host.
func (s *subject) atBothHosts(port int) []route {
	return []route{{s.outsider(), hereAddress, port}, {s.outsider(), thereAddress, port}}
}

// resolves checks the name that a command prints.
func resolves(command string) func(*subject) error {
	return func(s *subject) error {
		return s.soon("the name", answeredBy(s.name, s.fromBothHosts(s.do(command))...))
	}
}

// resolvesOthers uses the container's own resolver, and so its resolv.conf.
func resolvesOthers(s *subject) error {
	const ask = `inside NAME sh -c 'for name in near far reserve nears ` + siteName + `; do busybox nc $name 7 </dev/null; echo; done' | cut -d " " -f 1 | xargs`
	return s.soon("the names", func() error {
		if said := s.do(ask); said != "near far spare near site" && said != "near far spare spare site" {
			return fmt.Errorf("it hears: %s", said)
		}
		return nil
	})
}

func isListed(s *subject) error {
	return s.soon("the name", s.says(s.here, "dnet ps | cut -d ' ' -f 1 | grep -x NAME", "NAME"))
}

func publishesPort(s *subject) error {
	return s.soon("the port", answeredBy(s.name, route{s.outsider(), hereAddress, 8010}))
}

func labelsDeclareService(s *subject) error {
	if err := s.soon("the check", s.says(s.here, "dnet service inspect shop.app", "status 404")); err != nil {
		return err
	}
	if s.far.to("shop").reaches(s.name) == nil {
		return errors.New("it gets connections before it has passed the check")
	}
	s.must(os.WriteFile(s.file("open"), nil, 0o644))
	return s.soon("the service", answeredBy(s.name, s.fromBothHosts("shop")...))
}

func labelsPublishService(s *subject) error {
	return s.soon("the port", answeredBy(s.name, s.atBothHosts(8011)...))
}

func labelsWorkOrAreReported(s *subject) error {
	if s.far.to("shop").reaches(s.name) == nil {
		return nil
	}
	return s.soon("a finding", s.finds("runtimes", "labels"))
}

// policy creates a policy that lasts until the end of the check.
func (s *subject) policy(name, flags string) {
	s.t.Helper()
	s.do("dnet policy create " + name + ".app " + flags)
	s.t.Cleanup(func() { s.do("dnet policy rm " + name + ".app") })
}

// isGuarded checks a policy with the given selector, on each way into the container.
func isGuarded(selector string) func(*subject) error {
	return func(s *subject) error {
		address := s.address()
		closed := append(s.toPort(), s.near.to(address), s.near.to(s.vip()))
		s.await("the container", answeredBy(s.name, closed...))
		s.policy("NAME", "--to "+selector+" --from name=far --port 7")
		return errors.Join(s.soon("the policy", each(closed, route.dropped)), s.soon("the allowed client", answeredBy(s.name, s.far.to(address))))
	}
}

// address returns the container's address on the network "app".
func (s *subject) address() string {
	s.t.Helper()
	var addresses []string
	s.await("its name", func() (err error) {
		addresses, err = s.far.resolve(s.name)
		return err
	})
	return addresses[0]
}

func isAdmitted(s *subject) error {
	s.await("the vault", answeredBy("vault", s.itself().to("vault")))
	s.policy("vault", "--to name=vault --from role=db")
	s.await("the policy", s.near.to("vault").dropped)
	return s.soon("the vault", answeredBy("vault", s.itself().to("vault")))
}

// isConfined checks an egress policy with the given selector, for traffic on the network and to external addresses.
func isConfined(selector string) func(*subject) error {
	return func(s *subject) error {
		from := s.itself()
		closed := []route{from.to("near"), from.to("spare"), from.to(siteAddress)}
		s.await("its connections", each(closed, func(r route) error { return r.reaches(strings.Replace(r.host, siteAddress, "site", 1)) }))
		s.policy("NAME", "--egress --for "+selector+" --allow name=far:7 --allow "+routerAddress+":7")
		return errors.Join(s.soon("the policy", each(closed, route.denied)),
			s.soon("the allowed container", answeredBy("far", from.to("far"))), s.soon("the allowed address", answeredBy("site", from.to(routerAddress))))
	}
}

func reachesAllowedName(s *subject) error {
	s.policy("NAME", "--egress --for name=NAME --allow "+siteName+":7")
	s.await("the policy", s.itself().to(siteAddress).refused)
	return s.soon("the name", answeredBy("site", s.itself().to(siteName)))
}

// diagnose returns the output of doctor or why, whose status only repeats what they have found.
func (s *subject) diagnose(h *shell, command string) string {
	s.diagnosing.Lock()
	defer s.diagnosing.Unlock()
	out, _ := h.try(s.expand(command))
	return out
}

// why returns a function that fails unless "dnet why" has the outcome and the words.
func (s *subject) why(h *shell, question, outcome, words string) func() error {
	return func() error {
		out := s.diagnose(h, "dnet why --format json "+question)
		var answer httpapi.Explanation
		if err := json.Unmarshal([]byte(out), &answer); err != nil || answer.Outcome != outcome || !strings.Contains(out, s.expand(words)) {
			return fmt.Errorf("why %s: want %q and %q, got:\n%s", s.expand(question), outcome, s.expand(words), out)
		}
		return nil
	}
}

func whyArrives(s *subject) error {
	return errors.Join(
		s.soon("a client of the same host", s.why(s.here, "near NAME:7", httpapi.OutcomeArrives, "")),
		s.soon("a client of another host", s.why(s.there, "far NAME:7", httpapi.OutcomeArrives, "")),
		s.soon("a server of another host", s.why(s.here, "NAME far:7", httpapi.OutcomeArrives, "")),
		s.soon("an outside server", s.why(s.here, "NAME "+siteAddress+":7", httpapi.OutcomeArrives, "")),
		s.soon("a closed port", s.why(s.there, "far NAME:9", httpapi.OutcomeUnheard, "")))
}

func whyArrivesAtPort(s *subject) error {
	return s.soon("the port", s.why(s.here, routerAddress+" "+hereAddress+":8010", httpapi.OutcomeArrives, ""))
}

func whyArrivesAtService(s *subject) error {
	s.await("the service", s.serves)
	port := fmt.Sprint(":", s.port)
	return errors.Join(
		s.soon("the VIP", s.why(s.here, "near ALIAS:7", httpapi.OutcomeArrives, "")),
		s.soon("the VIP on another host", s.why(s.there, "far ALIAS:7", httpapi.OutcomeArrives, "")),
		s.soon("the port", s.why(s.here, routerAddress+" "+hereAddress+port, httpapi.OutcomeArrives, "")),
		s.soon("the port of another host", s.why(s.there, routerAddress+" "+thereAddress+port, httpapi.OutcomeArrives, "")))
}

// shows returns a function that tries a connection, and fails unless the other host lists a flow of the container with the ends and
// the verdict.
func (s *subject) shows(r route, ends, verdict string) func() error {
	return func() error {
		if conn, err := r.dial(dropTime); err == nil {
			s.must(conn.Close())
		}
		out, err := s.there.try("dnet flows --container " + s.known)
		for line := range strings.Lines(s.named(out)) {
			if strings.Contains(line, " "+s.expand(ends)) && strings.Contains(line, s.expand(verdict)) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("no flow %s is %s:\n%s", s.expand(ends), s.expand(verdict), out))
	}
}

func flowsAreRecorded(s *subject) error {
	s.do("dnet flows record --container " + s.known)
	defer s.do("dnet flows stop")
	return errors.Join(
		s.soon("a flow to it", s.shows(s.far.to(s.name), "far -> NAME:7", "allowed")),
		s.soon("a flow from it", s.shows(s.itself().to("far"), "NAME -> far:7", "allowed")),
		s.soon("a flow to the outside", s.shows(s.itself().to(siteName), "NAME -> "+siteName+":7", "allowed")))
}

func ingressDropIsExplained(s *subject) error {
	s.policy("NAME", "--to name=NAME --from none")
	s.await("the policy", s.far.to(s.name).dropped)
	return errors.Join(
		s.soon("why", s.why(s.here, "near NAME:7", httpapi.OutcomeDropped, "NAME.app")),
		s.soon("why on another host", s.why(s.there, "far NAME:7", httpapi.OutcomeDropped, "NAME.app")),
		s.soon("flows", s.shows(s.far.to(s.name), "far -> ALIAS:7 (backend NAME", "dropped by NAME.app")))
}

func egressDropIsExplained(s *subject) error {
	s.policy("NAME", "--egress --for name=NAME --allow none")
	s.await("the policy", s.itself().to(routerAddress).refused)
	return errors.Join(
		s.soon("why", s.why(s.here, "NAME far:7", httpapi.OutcomeDropped, "NAME.app")),
		s.soon("why to the outside", s.why(s.here, "NAME "+routerAddress+":7", httpapi.OutcomeDropped, "NAME.app")),
		s.soon("flows", s.shows(s.itself().to(routerAddress), "NAME -> "+routerAddress+":7", "dropped by NAME.app")))
}

// doctor returns the findings of a host that are not "ok".
func (s *subject) doctor(h *shell) []httpapi.Finding {
	s.t.Helper()
	out := s.diagnose(h, "dnet doctor --all --format json 2>/dev/null")
	var all []httpapi.Finding
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		s.t.Fatalf("doctor: %v: %s", err, out)
	}
	return slices.DeleteFunc(all, func(f httpapi.Finding) bool { return f.Level == httpapi.LevelOK })
}

// finds returns a function that fails unless a check of doctor says the words on the container's host.
func (s *subject) finds(check, words string) func() error {
	return func() error {
		found := slices.DeleteFunc(s.doctor(s.here), func(f httpapi.Finding) bool { return f.Check != check })
		if !slices.ContainsFunc(found, func(f httpapi.Finding) bool { return strings.Contains(s.named(f.Message), s.expand(words)) }) {
			return fmt.Errorf("doctor's check %s does not say %q: %v", check, s.expand(words), found)
		}
		return nil
	}
}

func doctorIsQuiet(s *subject) error {
	s.await("its service", s.serves)
	// These depend on the machine that runs the test, or on the cluster's size.
	ignored := []string{"features", "disk", "data-dir", "cluster-store", "neighbours", "connections"}
	return s.soon("no problem", func() error {
		found := slices.DeleteFunc(append(s.doctor(s.here), s.doctor(s.there)...), func(f httpapi.Finding) bool {
			unused := strings.HasSuffix(f.Message, "but has no backends") // the services of the other scenes
			return f.Level == httpapi.LevelInfo || unused || slices.Contains(ignored, f.Check)
		})
		if len(found) > 0 {
			return fmt.Errorf("doctor reports %v", found)
		}
		return nil
	})
}

func doctorFindsExtraAddress(s *subject) error {
	link := strings.Fields(run(s.t, s.itself().namespace, "ip", "-o", "address", "show", "to", s.address()))[1]
	run(s.t, s.itself().namespace, "ip", "address", "add", "203.0.113.9/32", "dev", link)
	return s.soon("a finding", s.finds("source-check", `container "NAME" has the extra address 203.0.113.9 on `+link))
}

func doctorFindsKillSwitch(s *subject) error {
	run(s.t, s.itself().namespace, "nft", `table inet vpn { chain out { type filter hook output priority 0; policy drop; oifname "lo" accept; }; }`)
	return s.soon("a finding", s.finds("dns-kill-switch", `container "NAME"`))
}

// doctorFindsImageRights relies on the image's label origin=image, which "near" overrides.
func doctorFindsImageRights(s *subject) error {
	s.policy("image", "--to name=NAME --from origin=image --from origin=operator")
	if err := s.soon("a finding", s.finds("runtimes", `"NAME": policy "image.app" grants it nothing, because it has the label "origin=image" from its image`)); err != nil {
		return err
	}
	if s.finds("runtimes", `"near": policy "image.app" grants it nothing`)() == nil {
		return errors.New("doctor takes the label of near for its image's")
	}
	return nil
}

func doctorFindsRefusal(s *subject) error {
	s.do("dnet service create --publish 8014:9 ALIAS.app")
	defer s.do("dnet service rm ALIAS.app")
	return s.soon("a finding", s.finds("service-connections", hereAddress+":8014 failed: 1 refused"))
}

func doctorFindsUnfilteredLink(s *subject) error {
	s.policy("NAME", "--egress --for name=NAME --allow none")
	run(s.t, s.here.namespace, "ip", "link", "add", "backdoor", "up", "type", "veth", "peer", "name", "side0", "netns", s.itself().namespace)
	run(s.t, s.itself().namespace, "ip", "link", "set", "side0", "up")
	return s.soon("a finding", s.finds("egress-policies", "side0"))
}
