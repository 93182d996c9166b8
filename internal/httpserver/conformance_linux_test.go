package httpserver_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/httpserver"
)

// step is a request with what its answer must be. Names in braces stand for values that
// earlier steps have saved.
type step struct {
	method, path, body string
	status             int
	// like is a pattern that the answer's body must match.
	like string
	// save is the name under which an answer that is a text is kept.
	save string
}

// story uses each route, with the errors that it can meet.
func story() []step {
	return []step{
		{"GET", "/networks", "", 200, `^\[\]\n$`, ""},
		{"POST", "/networks", `{"name":"usual"}`, 201, `^"[0-9a-f]{64}"\n$`, "usual"},
		{"POST", "/networks", `{"name":"usual"}`, 403, `the name is in use`, ""},
		{"POST", "/networks", `{"name":" "}`, 400, `name " "`, ""},
		{"POST", "/networks", `{"name":"x","network_type":"nothing"}`, 404, `no such driver`, ""},
		{"POST", "/networks", `{"name":"x","ipv4_configuration":[{"PreferredPool":"192.0.2.7/24"}]}`, 400, `did you mean`, ""},
		{"POST", "/networks", `{"name":7}`, 400, `field "name"`, ""},
		{"POST", "/networks", `{"name":"x"} {}`, 400, `unexpected data after`, ""},
		{"POST", "/networks", `{`, 400, `body`, ""},
		{"POST", "/networks", ``, 400, `is empty`, ""},
		{"POST", "/networks", `{"name":"x","network_opts":{"com.docker.network.internal":"perhaps"}}`, 400, `want true or false`, ""},
		{
			"POST", "/networks", `{"name":"full","id":"0123","network_type":"bridge","ipv4_configuration":[{"PreferredPool":"192.0.2.0/24","SubPool":"192.0.2.128/25","Gateway":"192.0.2.1","AuxAddresses":{"printer":"192.0.2.9"}}],` +
				`"driver_opts":{"com.docker.network.driver.mtu":"1400"},"network_opts":{"com.docker.network.internal":"true","com.docker.network.enable_ipv6":"true"},"labels":{"team":"blue"}}`,
			201, `^"0123"`, "",
		},
		{"GET", "/networks/full", "", 200, `"internal":true.*"pool":"192.0.2.0/24","range":"192.0.2.128/25","gateway":"192.0.2.1","used":2,"available":127,"holders":\[.*"kind":"auxiliary","name":"printer"`, ""},
		{"GET", "/networks?name=full", "", 200, `^\[\{"name":"full","id":"0123","type":"bridge","endpoints":\[\]`, ""},
		{"GET", "/networks?partial-id=01", "", 200, `"name":"full"`, ""},
		{"GET", "/networks?label=team=blue&driver=bridge&scope=local", "", 200, `"name":"full"`, ""},
		{"GET", "/networks?label=team=red", "", 200, `^\[\]`, ""},
		{"GET", "/networks?lable=team", "", 400, `not supported by GET /networks`, ""},
		{"GET", "/networks/nothing", "", 404, `network "nothing": not found; available: full, usual`, ""},
		{"PATCH", "/networks", "", 405, `method "PATCH"`, ""},
		{"GET", "/nothing", "", 404, `no such route`, ""},

		{"POST", "/networks/usual/endpoints", `{"name":"web","my_aliases":["www"],"ports":[{"container_port":80,"host_port":8080}],"exposed_ports":["443"],"labels":{"tier":"front"}}`, 201, `^"[0-9a-f]{64}"`, "web"},
		{"POST", "/networks/usual/endpoints", `{"name":"web"}`, 403, `with that name already exists`, ""},
		{"POST", "/networks/nothing/endpoints", `{"name":"web"}`, 404, `network "nothing"`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","ipv4":"not an address"}`, 400, `field "ipv4"`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","ports":[{"container_port":0}]}`, 400, `want a number from 1`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","ports":[{"container_port":70000}]}`, 400, `field "ports": a number 70000 does not fit; want a whole number from 0 to 65535`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","ports":[{"container_port":80,"host_ip":"here"}]}`, 400, `field "ports".*here`, ""},
		{"POST", "/networks/usual/connect", `{"name":7}`, 400, `field "name": a number does not fit; want a string`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","mac":"zz"}`, 400, `zz`, ""},
		{"POST", "/networks/usual/endpoints", `{"name":"x","exposed_ports":["8080:80"]}`, 400, `exposed port`, ""},
		{"GET", "/networks/usual/endpoints", "", 200, `^\[\{"name":"web","id":"{web}","network":"usual"`, ""},
		{"GET", "/networks/usual/endpoints?name=web", "", 200, `"name":"web"`, ""},
		{"GET", "/networks/usual/endpoints?name=other", "", 200, `^\[\]`, ""},
		{"GET", "/networks/usual/endpoints/web", "", 200, `"container_port":80,"host_port":8080`, ""},
		{"GET", "/networks/full/endpoints/web", "", 404, `endpoint "web"`, ""},
		{"GET", "/endpoints?label=tier&network=usual", "", 200, `"name":"web"`, ""},
		{"GET", "/endpoints/web.usual", "", 200, `"name":"web"`, ""},

		{"POST", "/services", `{"name":"db","my_aliases":["sql"]}`, 201, `^"[0-9a-f]{64}"`, "db"},
		{"POST", "/services", `{"name":"db","network_name":"full"}`, 201, ``, "db2"},
		{"POST", "/services", `{"name":"db","network_name":"nothing"}`, 404, `network "nothing"`, ""},
		{"GET", "/services/db", "", 400, `is ambiguous; name one of`, ""},
		{"GET", "/services/db.full", "", 200, `"network":"full"`, ""},
		{"GET", "/services/{db2}.full", "", 200, `"network":"full"`, ""},
		{"GET", "/services/{db2}.0123", "", 200, `"network":"full"`, ""},
		{"GET", "/services/{db2}.usual", "", 404, `endpoint "{db2}": not found`, ""},
		{"GET", "/services?network={usual}", "", 200, `"name":"db"`, ""},
		{"GET", "/services?network=full", "", 200, `^\[\{"name":"db","id":"{db2}"`, ""},
		{"GET", "/services/{db}/backend", "", 200, `^\[\]`, ""},

		{"POST", "/sandboxes", `{"container_id":"c1","host_name":"one","extra_hosts":[{"name":"peer","address":"198.51.100.7"}],"labels":{"zone":"a"}}`, 201, `^"[0-9a-f]{64}"`, "c1"},
		{"POST", "/sandboxes", `{"container_id":"c1"}`, 403, `has a sandbox already`, ""},
		{"POST", "/sandboxes", `{"container_id":""}`, 400, `container id`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","dns":["nowhere"]}`, 400, `name server`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","hosts_path":"relative"}`, 400, `must be absolute`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","lifetime":"eternal"}`, 400, `lifetime "eternal"`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","owner_pid":1}`, 400, `needs lifetime "process"`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","lifetime":"process","owner_pid":-1}`, 400, `owner_pid -1`, ""},
		{"POST", "/sandboxes", `{"container_id":"owned","lifetime":"process","owner_pid":4711}`, 201, ``, "owned"},
		{"GET", "/sandboxes/owned", "", 200, `"lifetime":"process","owner_pid":4711`, ""},
		{"DELETE", "/sandboxes/owned", "", 200, ``, ""},
		{"POST", "/sandboxes", `{"container_id":"x","ports":[{"container_port":80,"held":true}]}`, 400, `a fixed host port`, ""},
		{"POST", "/sandboxes", `{"container_id":"x","labels":{"dnet.owner.pid":"1"}}`, 400, `reserved for the daemon`, ""},
		{"POST", "/sandboxes", `{"container_id":"mortal","lifetime":"process","port_mapping":[{"Proto":6,"Port":81,"HostIP":"127.0.0.1","HostPort":8081}],"exposed_ports":[{"Proto":17,"Port":53}]}`, 201, ``, "mortal"},
		{"GET", "/sandboxes/mortal", "", 200, `"exposed_ports":\["53/udp"\],"ports":\[\{"protocol":"tcp","container_port":81,"host_ip":"127.0.0.1","host_port":8081`, ""},
		{"GET", "/sandboxes/mortal", "", 200, `"lifetime":"process","owner_pid":[0-9]+`, ""},
		{"POST", "/sandboxes", `{"container_id":"foreign","use_external_key":true}`, 201, ``, "foreign"},
		{"POST", "/sandboxes/foreign/key", `{"key":""}`, 400, `key is empty`, ""},
		{"POST", "/sandboxes/foreign/key", `{"key":"/nowhere"}`, 404, `/nowhere`, ""},
		{"POST", "/sandboxes/foreign/key", `{"key":"/proc/self/ns/net"}`, 200, `netns/`, ""},
		{"POST", "/sandboxes/c1/key", `{"key":"/proc/self/ns/net"}`, 403, `namespace of its own`, ""},
		{"GET", "/sandboxes", "", 200, `^\[\{"id":"{c1}","key":"[^"]+","container_id":"c1"`, ""},
		{"GET", "/sandboxes?container-id=c1&label=zone=a", "", 200, `"container_id":"c1"`, ""},
		{"GET", "/sandboxes?partial-container-id=mor", "", 200, `^\[\{"id":"{mortal}"`, ""},
		{"GET", "/sandboxes/nobody", "", 404, `sandbox "nobody"`, ""},

		{"POST", "/networks/usual/endpoints/web/sandboxes", `{"sandbox_id":"{c1}","aliases":["db:store"]}`, 200, `^"/.*netns/`, ""},
		{"POST", "/networks/usual/endpoints/web/sandboxes", `{"sandbox_id":"{c1}"}`, 403, `in the sandbox already`, ""},
		{"POST", "/networks/usual/endpoints/web/sandboxes", `{"sandbox_id":"nobody"}`, 404, `sandbox "nobody"`, ""},
		{"POST", "/services/{db}/backend", `{"sandbox_id":"mortal","aliases":["wrong"]}`, 400, `want container:alias`, ""},
		{"POST", "/services/{db}/backend", `{"sandbox_id":"mortal"}`, 200, `netns/`, ""},
		{"GET", "/services/{db}/backend", "", 200, `^\[\{"id":"{mortal}"`, ""},
		{"POST", "/endpoints/{db}/stopping", "", 200, `^\{\}\n$`, ""},
		{"POST", "/endpoints/{db}/stopping", `{"seconds":60}`, 200, `^\{"until":"`, ""},
		{"POST", "/endpoints/{db}/stopping", `{"seconds":3601}`, 400, `want 0 to 3600`, ""},
		{"DELETE", "/endpoints/{db}/stopping", "", 200, `^$`, ""},
		{"POST", "/endpoints/{db}/disable", "", 200, `^\{\}\n$`, ""},
		{"GET", "/endpoints/{db}/membership", "", 200, `\{"state":"disabled","connections":0\}`, ""},
		{"GET", "/endpoints/{db}", "", 200, `"membership":\{"state":"disabled","connections":0\}`, ""},
		{"POST", "/endpoints/{db}/drain", `{"seconds":-1}`, 400, `want 0 to`, ""},
		{"POST", "/endpoints/{db}/drain", `{"seconds":0}`, 200, `^$`, ""},
		{"GET", "/endpoints/{db}", "", 200, `"membership":\{"state":"drained"`, ""},
		{"POST", "/endpoints/{db}/enable", "", 200, `^$`, ""},
		{"GET", "/endpoints?container=mortal", "", 200, `"name":"db"`, ""},
		{"GET", "/sandboxes/c1/resolve?name=store", "", 200, `"source":"network","answers":\["172.*"networks":\["usual"\]`, ""},
		{"GET", "/sandboxes/c1/resolve?name=sql.usual", "", 200, `"source":"network"`, ""},
		{"GET", "/sandboxes/c1/resolve", "", 400, `is missing`, ""},
		{"GET", "/sandboxes/foreign/resolve?name=db", "", 200, `"source":"none"`, ""},
		{"GET", "/sandboxes/c1/statistics", "", 200, `"interfaces":\[\{"name":"eth0","network":"usual"`, ""},
		{"GET", "/statistics", "", 200, `"container_id":"c1"`, ""},
		{"DELETE", "/networks/usual", "", 403, `has active endpoints`, ""},
		{"DELETE", "/networks/usual/endpoints/web", "", 403, `leave it first, or delete it with --force`, ""},
		{"DELETE", "/endpoints/{web}?force=perhaps", "", 400, `want true or false`, ""},
		{"DELETE", "/networks/usual/endpoints/web/sandboxes/mortal", "", 403, `in another sandbox`, ""},
		{"DELETE", "/networks/usual/endpoints/web/sandboxes/c1", "", 200, `^$`, ""},
		{"DELETE", "/networks/usual/endpoints/web", "", 200, `^$`, ""},
		{"DELETE", "/services/{db}", `{"name":"other"}`, 400, `the body says "other"`, ""},
		{"DELETE", "/services/{db}", ``, 403, `leave it first, or delete it with --force`, ""},
		{"DELETE", "/services/{db}/backend/mortal", "", 200, `^$`, ""},
		{"DELETE", "/services/{db}", `{"name":"db","force":true}`, 200, `^$`, ""},
	}
}

// carelessStory has slips of the pen, and what is refused unless it is forced.
func carelessStory() []step {
	return []step{
		{"POST", "/networks", `{"name":"container:c1"}`, 400, `stands for the network of another container`, ""},
		{"POST", "/networks", `{"name":"x","network_type":"overlay"}`, 501, `need a cluster or a shared store`, ""},
		{"POST", "/networks", `{"name":"x","network_type":"brige"}`, 404, `did you mean "bridge"\? available: bridge, host, ipvlan, macvlan, null, overlay`, ""},
		{"POST", "/networks", `{"name":"x","ipam_driver":"defualt"}`, 404, `did you mean "default"\? available: default, null`, ""},
		{"POST", "/networks", `{"name":"x","ipv4_configuration":[{"PreferredPool":"127.0.0.0/16"}]}`, 400, `no container can have an address of 127.0.0.0/8`, ""},
		{"POST", "/networks", `{"name":"x","driver_opts":{"mut":"1400"}}`, 400, `option "mut": unknown; did you mean `, ""},
		{"POST", "/networks", `{"name":"engine","labels":{"dnet.plugin":"dnet"}}`, 201, ``, ""},
		{"DELETE", "/networks/engine", "", 403, `uses plugin "dnet"; delete it there, or here with --force`, ""},
		{"DELETE", "/networks/engine?force=true", "", 200, `^$`, ""},
		{"GET", "/networks/usaul", "", 404, `did you mean "usual"\? available: full, usual`, ""},
	}
}

// connectStory goes on with what one request connects, and deletes the networks.
func connectStory() []step {
	return []step{
		{"POST", "/networks/full/connect", `{"container":"c1","ipv4":"192.0.2.77","aliases":{"me":"c1"},"priority":3}`, 201, `"name":"c1".*"addresses":\["192.0.2.77/24"`, ""},
		{"POST", "/networks/full/connect", `{"container":"nobody"}`, 404, `sandbox "nobody"`, ""},
		{"POST", "/networks/full/connect", `{"container":"mortal","name":"twice","ipv4":"192.0.2.77"}`, 403, `192.0.2.77`, ""},
		{"GET", "/endpoints/twice", "", 404, `twice`, ""},
		{"POST", "/networks/full/connect", `{"container":"c1","sandbox":{"container_id":"c9"}}`, 400, `container "c1": cannot be combined with a sandbox`, ""},
		{"POST", "/networks/full/connect", `{"sandbox":{"container_id":"c1"}}`, 403, `has a sandbox already`, ""},
		{"POST", "/networks/full/connect", `{"sandbox":{"container_id":"c9","dns":["nowhere"]}}`, 400, `name server`, ""},
		{"POST", "/networks/full/connect", `{"sandbox":{"container_id":"c9"},"ipv4":"192.0.2.77"}`, 403, `192.0.2.77`, ""},
		{"POST", "/networks/full/connect", `{"sandbox":{"container_id":"c9"},"network_labels":{"team":"red"}}`, 404, `without the label team=red`, ""},
		{"GET", "/sandboxes/c9", "", 404, `sandbox "c9"`, ""},
		{"POST", "/networks/full/connect", `{"sandbox":{"container_id":"c9","lifetime":"process"},"network_labels":{"team":"blue"}}`, 201, `"name":"c9".*"container_id":"c9".*"network_links":\["`, ""},
		{"GET", "/sandboxes/c9", "", 200, `"lifetime":"process".*"network":"full"`, ""},
		{"DELETE", "/sandboxes/c9", "", 200, `^$`, ""},
		{"POST", "/networks/full/disconnect", `{"container":"mortal"}`, 404, `is not in`, ""},
		{"POST", "/networks/full/disconnect", `{"container":"c1"}`, 200, `^$`, ""},
		{"DELETE", "/endpoints/db.full?force=true", "", 200, `^$`, ""},
		{"POST", "/networks/prune?label=team=red", "", 200, `"deleted":\[\]`, ""},
		{"POST", "/networks/prune", "", 200, `"deleted":\[\{"name":"full"`, ""},
		{"GET", "/networks", "", 200, `^\[\{"name":"usual"`, ""},
	}
}

// systemStory is about the daemon as a whole, and ends with nothing left.
func systemStory() []step {
	return []step{
		{"GET", "/hosts", "", 501, `has no cluster store`, ""},
		{"GET", "/cluster/reach", "", 501, `has no cluster store`, ""},
		{"POST", "/cluster/wait", "", 200, `"down":\[\]`, ""},
		{"POST", "/cluster/wait?timeout=0s", "", 400, `want a positive duration`, ""},
		{"POST", "/cluster/wait?timeout=25h", "", 400, `at most 24h`, ""},
		{"POST", "/cluster/keys", "", 501, `has no cluster store`, ""},
		{"DELETE", "/hosts/other?force=true", "", 501, `has no cluster store`, ""},
		{"POST", "/cluster", ``, 201, `"host":"192.0.2.1:2386","token":"dnet-1-x"`, ""},
		{"POST", "/cluster", `{"address":"here"}`, 400, `field "address"`, ""},
		{"POST", "/cluster/join", `{"host":"192.0.2.1","token":"dnet-1-x"}`, 200, `"name":"first"`, ""},
		{"POST", "/cluster/join", `{"host":"192.0.2.1","token":"wrong"}`, 403, `not valid`, ""},
		{"POST", "/cluster/tokens", `{"seconds":60}`, 201, `"expires":`, ""},
		{"POST", "/cluster/tokens", `{"seconds":-1}`, 400, `want the token's lifetime`, ""},
		{"POST", "/cluster/tokens", `{"role":"guest"}`, 400, `role "guest": want`, ""},
		{"POST", "/cluster/recover", "", 200, `"dropped":\["192.0.2.3"\]`, ""},
		{"DELETE", "/cluster/tokens", "", 200, `^$`, ""},
		{"GET", "/cluster/backup", "", 200, `^backup$`, ""},
		{"PUT", "/cluster/manager", `{"plugin":"swarm","address":"192.0.2.1","managers":["192.0.2.2"]}`, 400, `keys: none given`, ""},
		{"PUT", "/cluster/manager", `{"plugin":"swarm","address":"192.0.2.1","managers":["192.0.2.2"],"keys":[{"time":1,"secret":"AAAA"}]}`, 400, `has 3 bytes`, ""},
		{"DELETE", "/cluster/manager", "", 200, `^$`, ""},
		{"POST", "/cluster/backup/inspect", `{"backup":"/b"}`, 200, `"cluster":"/b"`, ""},
		{"POST", "/cluster/backup/inspect", `{}`, 400, `want the path`, ""},
		{"DELETE", "/cluster?disconnect=true", "", 200, `"warning":"disconnected"`, ""},
		{"DELETE", "/cluster", "", 403, `--force`, ""},
		{"DELETE", "/cluster?force=true", "", 200, `"ended":true`, ""},
		{"GET", "/info", "", 200, `"version":"1.2.3".*"default_network":"usual".*"firewall":"nftables"`, ""},
		{"GET", "/version", "", 200, `"1.2.3"`, ""},
		{"GET", "/health", "", 200, `"healthy":true`, ""},
		{"GET", "/doctor", "", 200, `"check":"one"`, ""},
		{"GET", "/doctor?only=x", "", 400, "want firewall", ""},
		{"GET", "/doctor?only=cluster-ports", "", 400, "want the IP address", ""},
		{"GET", "/doctor?only=cluster-ports&from=0.0.0.0", "", 400, "want the IP address", ""},
		{"GET", "/doctor?from=192.0.2.2", "", 400, "applies only with", ""},
		{"GET", "/why?from=c1&to=mortal&port=80", "", 200, `"protocol":"tcp"`, ""},
		{"GET", "/why?from=c1&to=mortal&port=80&host=rack2", "", 501, `has no cluster store`, ""},
		{"GET", "/why?from=c1&to=mortal&port=80&connect=true", "", 200, `"tried":1`, ""},
		{"GET", "/why?from=c1&to=mortal&port=80&connect=maybe", "", 400, `want true or false`, ""},
		{"GET", "/why?from=c1", "", 400, `want from=A and to=B`, ""},
		{"GET", "/why?from=c1&to=x&port=70000", "", 400, `want a number`, ""},
		{"POST", "/repair?dry-run=true", "", 200, `"dry_run":true,"differences":\[\]`, ""},
		{"POST", "/repair", "", 200, `"dry_run":false`, ""},
		{"GET", "/events?after=x", "", 400, `want the number of an event`, ""},
		{"GET", "/metrics", "", 200, `metric 1`, ""},
		{"GET", "/openapi.json", "", 200, `"openapi":"3.1.0"`, ""},
		{"GET", "/debug/state", "", 200, `records`, ""},
		{"GET", "/debug/goroutines", "", 200, `goroutine `, ""},
		{"GET", "/debug/bundle", "", 200, `^bundle$`, ""},
		{"DELETE", "/sandboxes/c1", "", 200, `^$`, ""},
		{"DELETE", "/sandboxes/c1", "", 404, `sandbox "c1"`, ""},
		{"DELETE", "/sandboxes/mortal", "", 200, `^$`, ""},
		{"DELETE", "/sandboxes/foreign", "", 403, `process [0-9]+ \(.*\) runs in it; stop the container first, or use --force`, ""},
		{"DELETE", "/sandboxes/foreign?force=true", "", 200, `^$`, ""},
		{"POST", "/networks/prune", "", 200, `"deleted":\[\]`, ""},
		{"DELETE", "/networks/{usual}", "", 403, `default network.*--force`, ""},
		{"DELETE", "/networks/{usual}?force=true", "", 200, `^$`, ""},
		{"DELETE", "/networks/{usual}", "", 404, `not found`, ""},
	}
}

// applyStory is that of declarations.
func applyStory() []step {
	return []step{
		{"POST", "/apply?dry-run=true", `{"owner":"shop","networks":{"declared":{"internal":true}}}`, 200, `^\{"steps":\[\{"action":"create","kind":"network","name":"declared"\}\]\}\n$`, ""},
		{"GET", "/apply", "", 200, `^\{\}\n$`, ""},
		{"POST", "/apply", `{"owner":"shop","networks":{"declared":{"internal":true}}}`, 200, `"create"`, ""},
		{"POST", "/apply", `{"owner":"shop","networks":{"declared":{}}}`, 403, `internal is true and not false`, ""},
		{"POST", "/apply", `{"owner":"shop","networks":{"declared":{"interal":true}}}`, 400, `unknown field "interal"`, ""},
		{"GET", "/apply?owner=shop", "", 200, `^\{"networks":\{"declared":\{"driver":"bridge","internal":true,`, ""},
		{"POST", "/apply", `{"owner":"shop","networks":{"declared":{"internal":true,"policies":{"db":{"to":{"app":"db"},"from":["app=web"],"ports":["5432"]}}}}}`, 200, `"details":\["policy db: none, now to app=db from app=web port 5432/tcp"\]`, ""},
		{"POST", "/apply", `{"owner":"shop","networks":{"declared":{"internal":true,"policies":{"db":{"from":["web"]}}}}}`, 400, `network "declared": policy "db": source "web"`, ""},
		{"GET", "/apply?owner=shop", "", 200, `"policies":\{"db":\{"to":\{"app":"db"\},"from":\["app=web"\],"ports":\["5432/tcp"\]\}\}`, ""},
		{"GET", "/apply?owner=other", "", 200, `^\{\}\n$`, ""},
		{"POST", "/apply", `{"owner":"shop"}`, 200, `"delete"`, ""},
		{"POST", "/apply", `{"owner":"shop","confirm_seconds":-1}`, 400, `want 0 to`, ""},
		{"POST", "/apply/shop/confirm", "", 404, `nothing to confirm`, ""},
		{"POST", "/apply", `{"owner":"shop","confirm_seconds":60,"networks":{"declared":{}}}`, 200, `"confirm_until":"`, ""},
		{"POST", "/apply/shop/confirm", "", 200, `^$`, ""},
		{"POST", "/apply", `{"owner":"shop"}`, 200, `"delete"`, ""},
	}
}

// balancedStory is that of services with several containers behind them.
func balancedStory() []step {
	return []step{
		{"POST", "/networks", `{"name":"market"}`, 201, ``, ""},
		{"POST", "/balanced-services", `{"name":"shop","network":"market","aliases":["store"],"session_affinity":"ClientIP","ports":["http=80","dns=53/udp"],"health_check":"tcp:80"}`, 201, `^"[0-9a-f]{64}"`, "shop"},
		{"POST", "/balanced-services", `{"name":"x","network":"nothing"}`, 404, `network "nothing"`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","session_affinity":"Cookie"}`, 400, `want ClientIP or None`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","endpoint_mode":"anycast"}`, 400, `want vip or dnsrr`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","endpoint_mode":"dnsrr","ipv4":"172.17.0.99"}`, 400, `has no VIP`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","ports":["80"]}`, 400, `want NAME=NUMBER`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","ports":["http=80","http=81"]}`, 400, `is given twice`, ""},
		{"POST", "/balanced-services", `{"name":"x","network":"market","health_check":"exec:true"}`, 400, `want the path of an executable`, ""},
		{"GET", "/balanced-services?network=market", "", 200, `^\[\{"name":"shop","id":"{shop}".*"aliases":\["store"\].*"session_affinity":"ClientIP","endpoint_mode":"vip","ports":\["http=80/tcp","dns=53/udp"\],"ready":0`, ""},
		{"GET", "/balanced-services?network=nothing", "", 200, `^\[\]`, ""},
		{"GET", "/balanced-services/store.market", "", 200, `"id":"{shop}"`, ""},
		{"GET", "/balanced-services/nothing", "", 404, `service "nothing": not found`, ""},
		{"POST", "/balanced-services/shop/update", `{}`, 400, `changes nothing`, ""},
		{"POST", "/balanced-services/shop/update", `{"session_affinity":"Cookie"}`, 400, `want ClientIP or None`, ""},
		{"POST", "/balanced-services/shop/update", `{"health_check":"exec:true"}`, 400, `want the path of an executable`, ""},
		{"POST", "/balanced-services/nothing/update", `{"aliases":[]}`, 404, `service "nothing": not found`, ""},
		{"POST", "/balanced-services/shop/update", `{"aliases":["mall"],"session_affinity":"None"}`, 200, `^$`, ""},
		{"GET", "/balanced-services/mall.market", "", 200, `"id":"{shop}".*"aliases":\["mall"\].*"health_check":"tcp:80","endpoint_mode":"vip","ports":\["http=80/tcp","dns=53/udp"\]`, ""},
		{"GET", "/balanced-services/store.market", "", 404, `not found`, ""},
		{"POST", "/endpoints/shop/enable", "", 403, `only containers can be service backends`, ""},
		{"DELETE", "/balanced-services/shop/kept-ports", "", 200, `^$`, ""},
		{"DELETE", "/balanced-services/nothing/kept-ports", "", 404, `service "nothing": not found`, ""},
		{"DELETE", "/balanced-services/shop", "", 200, `^$`, ""},
		{"DELETE", "/balanced-services/shop", "", 404, `service "shop"`, ""},
		{"DELETE", "/networks/market", "", 200, ``, ""},
	}
}

// reservationStory is that of a project that keeps its VIPs.
func reservationStory() []step {
	const reserve, release = "/networks/fair/reservations", "/balanced-services/api.fair/reservations/"
	return []step{
		{"POST", "/networks", `{"name":"fair","ipv4_configuration":[{"PreferredPool":"10.77.0.0/24"}]}`, 201, ``, ""},
		{"POST", reserve, `{"service":"api","owner":"shop","links":["backend"]}`, 200, `^$`, ""},
		{"POST", reserve, `{"service":"api","owner":"blog"}`, 200, `^$`, ""},
		{"POST", reserve, `{"service":"api"}`, 400, `owner`, ""},
		{"POST", "/networks/nothing/reservations", `{"service":"api","owner":"shop"}`, 404, `network "nothing"`, ""},
		{"DELETE", release + "blog", "", 200, `^$`, ""},
		{"DELETE", "/balanced-services/nothing/reservations/shop", "", 404, `service "nothing": not found`, ""},
		{"GET", "/balanced-services/api.fair", "", 200, `"10.77.0.2.*"reservations":\[\{"owner":"shop","links":\["backend"\]\}\]`, ""},

		// A service that only a reservation keeps does not stand in the way of a new one, which takes over its VIP.
		{"POST", "/balanced-services", `{"name":"api","network":"fair","health_check":"tcp:80"}`, 201, ``, "api"},
		{"DELETE", release + "shop", "", 200, `^$`, ""},
		{"GET", "/balanced-services/api.fair", "", 200, `"id":"{api}".*"10.77.0.2.*"health_check":"tcp:80"`, ""},
		{"DELETE", "/balanced-services/api.fair", "", 200, `^$`, ""},

		{"POST", "/networks/fair/superseded", `{"owner":"shop"}`, 400, `only for an overlay network`, ""},
		{"POST", "/networks/nothing/superseded", `{"owner":"shop"}`, 404, `network "nothing"`, ""},
		{"POST", "/networks/fair/names", `{"project":"shop","claim":["web"]}`, 400, `only in an overlay network`, ""},
		{"POST", "/networks/fair/holds", `{"project":"shop"}`, 400, `overlay network`, ""},
		{"POST", "/networks/nothing/holds", `{"project":"shop"}`, 404, `network "nothing"`, ""},
		{"POST", "/networks/nothing/names", `{"project":"shop"}`, 404, `network "nothing"`, ""},
		{"DELETE", "/networks/fair", "", 200, ``, ""},
	}
}

// policyStory is that of who may reach whom.
func policyStory() []step {
	return []step{
		{"POST", "/networks", `{"name":"closed"}`, 201, ``, "closed"},
		{"POST", "/policies", `{"name":"db","network":"closed","to":{"app":"db"},"from":["app=web","10.0.0.0/8","network:closed"],"ports":["5432","53/udp","icmp"]}`, 201, `^"db.closed"\n$`, ""},
		{"POST", "/policies", `{"name":"db","network":"closed","from":["all"]}`, 403, `a policy with that name already exists`, ""},
		{"POST", "/policies", `{"name":"x","network":"nothing","from":["all"]}`, 404, `network "nothing"`, ""},
		{"POST", "/policies", `{"name":"a.b","network":"closed","from":["all"]}`, 400, `want a name of 1 to 63 letters`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","from":["10.0.0.1/8"]}`, 400, `want 10.0.0.1 for the address, or 10.0.0.0/8`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","from":["web"]}`, 400, `want labels such as app=web`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","from":["network:closd"]}`, 404, `did you mean "closed"`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","from":["all"],"ports":["90-80/tcp"]}`, 400, `ends before it begins`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","from":["all"],"ports":["http"]}`, 400, `such as 80/tcp`, ""},
		{"GET", "/policies?network=closed", "", 200, `^\[\{"name":"db","network":"closed","network_id":"{closed}","to":\{"app":"db"\},"from":\["app=web","10.0.0.0/8","network:closed"\],"ports":\["5432/tcp","53/udp","icmp"\],"containers":\[\]`, ""},
		{"POST", "/networks/closed/connect", `{"sandbox":{"container_id":"c8"},"labels":{"app":"db"}}`, 201, `"policies":\["db"\]`, ""},
		{"DELETE", "/sandboxes/c8", "", 200, `^$`, ""},
		{"GET", "/policies?network=nothing", "", 200, `^\[\]`, ""},
		{"POST", "/egress-policies", `{"name":"out","network":"closed","egress":{"for":{"app":"ci"},"allow":["*.Example.org:443"],"audit":true}}`, 201, `^"out.closed"\n$`, ""},
		{"POST", "/egress-policies", `{"name":"x","network":"closed"}`, 400, `is missing`, ""},
		{"POST", "/egress-policies", `{"name":"x","network":"closed","to":{"app":"ci"},"egress":{}}`, 400, `has no to, from or ports`, ""},
		{"POST", "/egress-policies", `{"name":"x","network":"closed","egress":{"allow":["db"]}}`, 400, `write name=db`, ""},
		{"POST", "/policies", `{"name":"x","network":"closed","egress":{}}`, 400, `POST /egress-policies`, ""},
		{"GET", "/egress-policies?network=closed", "", 200, `^\[\{"name":"out",[^{]*"egress":\{"for":\{"app":"ci"\},"allow":\["\*.example.org:443/tcp"\],"audit":true\}[^{]*$`, ""},
		{"GET", "/policies?network=closed", "", 200, `^\[\{"name":"db",[^{]*\{"app":"db"\}[^{]*$`, ""},
		{"GET", "/apply", "", 200, `"out":\{"egress":\{"for":`, ""},
		{"GET", "/apply?egress=true", "", 200, `"out":\{"egress":\{"for":`, ""},
		{"DELETE", "/policies/out", "", 200, `^$`, ""},
		{"GET", "/policies/db.closed", "", 200, `^\{"name":"db"`, ""},
		{"GET", "/policies/bd", "", 404, `policy "bd": not found`, ""},
		{"POST", "/flows/recordings", `{"name":"r","for":{"app":"db"},"seconds":60}`, 200, `"recordings":\[\{"name":"r","for":\{"app":"db"\},"seconds":`, ""},
		{"POST", "/flows/recordings", `{"name":"r","seconds":0}`, 400, `want 1 to 604800`, ""},
		{"POST", "/flows/recordings", `{"name":"r@cluster","seconds":1}`, 400, `want a name of 1 to 63`, ""},
		{"GET", "/flows?verdict=dropped&since=1m", "", 200, `^\{"flows":\[\],"hosts":\[\{"name":"","id":"\w+","missed":0,"recordings":\[\{"name":"r"`, ""},
		{"GET", "/flows?after=7", "", 400, `want the cursor`, ""},
		{"GET", "/flows?port=0", "", 400, `from 1 to 65535`, ""},
		{"DELETE", "/flows/recordings/r", "", 200, `"recordings":\[\]`, ""},
		{"DELETE", "/policies/db", "", 200, `^$`, ""},
		{"DELETE", "/policies/db", "", 404, `policy "db": not found`, ""},
		{"DELETE", "/networks/closed", "", 200, ``, ""},
	}
}

// TestConformance tells the story with errors as text and as JSON, and with and without a
// version, and holds each answer to the document.
func TestConformance(t *testing.T) {
	document := decodedDocument(t)
	for _, prefix := range []string{"", "/v1.0"} {
		for _, accept := range []string{"*/*", "application/json"} {
			t.Run(fmt.Sprintf("prefix=%q/accept=%s", prefix, accept), func(t *testing.T) {
				d := newDaemon(t)
				saved, used := make(map[string]string), make(map[string]bool)
				fill := func(text string) string {
					for name, value := range saved {
						text = strings.ReplaceAll(text, "{"+name+"}", value)
					}
					return text
				}
				for i, s := range slices.Concat(applyStory(), balancedStory(), reservationStory(), policyStory(), accessStory(), story(), carelessStory(), connectStory(), systemStory()) {
					path := fill(s.path)
					answer := d.ask(s.method, prefix+path, fill(s.body), "Accept: "+accept)
					text := answer.Body.String()
					if answer.Code != s.status || !regexp.MustCompile("(?s)"+fill(s.like)).MatchString(unquoted(text, answer.Code)) {
						t.Errorf("step %d: %s %s %s:\ngot  %d %s\nwant %d %s", i, s.method, path, s.body, answer.Code, text, s.status, s.like)
					}
					if s.save != "" {
						saved[s.save] = strings.Trim(text, "\"\n")
					}
					if answer.Code >= 400 {
						wantsJSON := accept == "application/json"
						if isJSON := strings.HasPrefix(text, "{"); isJSON != wantsJSON {
							t.Errorf("step %d: error %q: as JSON: %v, want %v", i, text, isJSON, wantsJSON)
						}
					}
					name, operation := operationOf(document, s.method, path)
					if operation == nil {
						continue
					}
					used[name] = true
					if err := checkAnswer(document, operation, answer); err != nil {
						t.Errorf("step %d: %s: %v", i, name, err)
					}
				}
				for pattern, operations := range document["paths"].(map[string]any) {
					for method := range operations.(map[string]any) {
						if name := strings.ToUpper(method) + " " + pattern; !used[name] && pattern != "/events" {
							t.Errorf("the story does not use %s", name)
						}
					}
				}
			})
		}
	}
}

// unquoted makes an error in JSON as readable as one in text.
func unquoted(text string, status int) string {
	var e struct{ Message string }
	if status >= 400 && json.Unmarshal([]byte(text), &e) == nil {
		return e.Message
	}
	return text
}

func decodedDocument(t *testing.T) map[string]any {
	t.Helper()
	text, err := json.Marshal(httpserver.Document("1.2.3"))
	if err != nil {
		t.Fatal(err)
	}
	var document map[string]any
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	return document
}
