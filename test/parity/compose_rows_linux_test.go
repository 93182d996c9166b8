package parity

import (
	"fmt"
	"slices"
	"strings"
)

// project returns the steps that write a Compose file with the given services and networks, plus the networks that all
// trials share.
func project(services, networks string) []step {
	return []step{{both, fmt.Sprintf("echo '{services: {%s}, networks: {net: {external: true}, other: {external: true}, %s}}' >compose.yaml", services, networks)}}
}

// driver returns the Compose keys that make a network an overlay on the dnet site. The driver options and the ipam keys
// apply to both sites.
func driver(name, options, ipam string) string {
	return fmt.Sprintf(`driver: <<bridge|dnet>>, driver_opts: {<<|network: %s, driver: overlay, >>%s}, ipam: {<<|driver: "null", >>%s}`, name, options, ipam)
}

const up = "compose up --detach >&2 "

// service returns the steps that start the service "app", in a container of the same name. It is on the network "net",
// unless keys says otherwise.
func service(keys string, then ...string) []step {
	if !strings.Contains(keys, "network") {
		keys = "networks: [net], " + keys
	}
	return slices.Concat(project("app: {image: box, container_name: app, "+keys+"}", ""), here(up), here(then...))
}

// attachment is like service, but puts keys into the service's entry for the network "net".
func attachment(keys string, then ...string) []step {
	return service("networks: {net: {"+keys+"}}", then...)
}

// network returns the steps that start a service on each host, on the project's network "own", which has the given keys.
func network(keys string, then ...string) []step {
	const services = `app: {image: box, container_name: app, networks: [own], ports: ["8080:80"]}, peer: {image: box, networks: [own]}`
	return slices.Concat(project(services, "own: {"+keys+"}"), []step{{first, up + "app"}, {second, up + "peer"}}, here(then...))
}

// pair returns the steps that start the services "app", with the given keys, and "db", both on the network "net".
func pair(keys string, db place) []step {
	return append(project("db: {image: box, networks: [net]}, app: {image: box, "+keys+"}", ""), step{db, up + "db"}, step{first, up + "--no-deps app"})
}

func serviceTrials() []trial {
	replicas := func(keys string) []step {
		return append(project("app: {image: box, networks: [net], "+keys+"}", ""), here(up)...)
	}
	return []trial{
		{rows: "services.networks, container_name", steps: service("networks: [net, other]"), shows: "stranger resolves app to app@other"},
		{rows: "services.network_mode", steps: pair(`network_mode: "service:db"`, first), shows: "p-app-1 reaches far@net by tcp: far sees p-db-1@net"},
		{rows: "services.hostname, domainname", steps: service("hostname: mail, domainname: corp.test", "docker exec app hostname -f"), names: "mail.corp.test", shows: "far resolves mail to app@net"},
		{rows: "services.uts", steps: service("uts: host"), names: "host1", shows: connected},
		{rows: "services.dns, dns_opt, dns_search", before28: remoteNames, steps: service("dns: "+secondDNS+`, dns_opt: [rotate], dns_search: example.test`, showDNS, "docker exec app nc www 80"), shows: "app resolves www.example.test to " + secondDNS},
		{rows: "services.extra_hosts", steps: service(`extra_hosts: ["far=192.0.2.254"]`, "docker exec app nc far 80"), shows: "prints outside"},
		{rows: "services.links", steps: pair(`networks: [net], links: ["db:far"]`, first), shows: "p-app-1 resolves far to p-db-1@net", mended: true},
		{rows: "services.links", with: "a service of another host", steps: pair(`networks: [net], links: ["db:sql"]`, second), names: "sql", shows: "p-app-1 resolves sql to p-db-1@net",
			differs: "^-p-app-1 resolves sql", note: useAlias},
		{rows: "services.external_links", steps: service(`external_links: ["near:far"]`), shows: "app resolves far to near@net", mended: true},
		{rows: "services.mac_address", steps: service(`mac_address: "02:11:22:33:44:56"`, showMAC), shows: "prints ether 02:11:22:33:44:56"},
		{rows: "services.sysctls", steps: service("sysctls: {net.core.somaxconn: 77}", "docker exec app cat /proc/sys/net/core/somaxconn"), shows: "prints 77"},
		{rows: "services.ports, expose", before28: udpHairpin, steps: service(`ports: ["8080:80", "81/udp"], expose: [90]`), shows: "outside reaches port ephemeral/udp: app"},
		{rows: "services.ports.target, published, protocol, host_ip, mode, name, app_protocol", shows: "outside reaches port 8081/udp: app",
			steps: service("ports: [{target: 81, published: 8081, protocol: udp, host_ip: 192.0.2.1, mode: host, name: echo, app_protocol: echo}]")},
		{rows: "services.pre_start", steps: service(`pre_start: [{command: [nc, far, "80"]}]`), shows: connected},
		{rows: "services.scale", steps: replicas("scale: 2"), shows: "far resolves app to p-app-2@net"},
		{rows: "services.deploy.replicas, endpoint_mode", steps: replicas("deploy: {replicas: 2, endpoint_mode: vip}"), shows: "far resolves app to p-app-2@net"},
		{rows: "services.build.network, extra_hosts", shows: "prints outside", steps: slices.Concat(
			project(`app: {container_name: app, networks: [net], build: {context: ., network: net, extra_hosts: ["mirror=192.0.2.254"]}}`, ""),
			here(`printf 'FROM box\nRUN nc far 80 && nc mirror 80 >/got\n' >Dockerfile`, up+"--build", "docker exec app cat /got"))},
	}
}

func attachmentTrials() []trial {
	rival := step{second, "start peer --network net --network other"}
	return []trial{
		{rows: "services.networks.aliases", steps: attachment("aliases: [api]"), shows: "far resolves api to app@net"},
		{rows: "services.networks.interface_name", steps: attachment("interface_name: lan0", showDevice), shows: "prints dev lan0", since: 28},
		{rows: "services.networks.interface_name", with: "eth0", steps: attachment("interface_name: eth0", showDevice), shows: "prints dev eth0", since: 28},
		{rows: "services.networks.interface_name", with: "a name that does not end in 0", steps: attachment("interface_name: backend", showDevice), shows: "prints dev backend", since: 28, mended: true},
		{rows: "services.networks.use_service_name_alias", steps: pair("networks: {net: {use_service_name_alias: false}}", second), shows: "fails"}, // Compose 5.5 does not know it yet
		{rows: "services.networks.ipv4_address", steps: attachment("ipv4_address: 10.81.0.78", showAddress), shows: "prints inet 10.81.0.78/24", refused: noAddress, note: useIP, from29: ignoredIP},
		{rows: "services.networks.ipv6_address", shows: "prints inet6 fd00:82::77/", refused: noAddress6, note: useIP, from29: ignoredIP,
			steps: append(project(`app: {image: box, container_name: app, networks: {own: {ipv6_address: "fd00:82::77"}}}`, "own: {external: true}"), here("create own "+dualStack, up, showIPv6)...)},
		{rows: "services.networks.link_local_ips", steps: linkLocal(attachment("link_local_ips: [169.254.7.7]")), shows: "prints 169.254.7.8",
			differs: "^-prints 169", doctor: "link-local address 169.254.7.7", note: noLinkLocal},
		{rows: "services.networks.mac_address", steps: attachment(`mac_address: "02:11:22:33:44:57"`, up+"--force-recreate", showMAC), shows: "prints ether 02:11:22:33:44:57"},
		{rows: "services.networks.driver_opts", steps: attachment("driver_opts: {"+strings.Replace(sysctlOption, "=", ": ", 1)+"}", showSysctl), shows: "prints 1", since: 27},
		{rows: "services.networks.driver_opts", with: "ip", steps: attachment("<<ipv4_address: 10.81.0.79|driver_opts: {ip: 10.81.0.79}>>", up+"--force-recreate", showAddress), shows: "prints inet 10.81.0.79/24", mended: true},
		{rows: "services.networks.priority", steps: append(service("networks: {net: {}, other: {priority: 5}}", "docker inspect -f '{{.HostConfig.NetworkMode}}' app"), rival), shows: "prints other"},
		{rows: "services.networks.gw_priority", steps: append(service("networks: {net: {}, other: {gw_priority: 5}}"), rival), shows: "app resolves peer to peer@other", since: 28},
	}
}

func composeNetworkTrials() []trial {
	plain := driver("p_own", "", "")
	return []trial{
		{rows: "networks.driver, driver_opts, labels, attachable", shows: "prints 1300",
			steps: network(driver("p_own", "com.docker.network.driver.mtu: 1300", "")+", labels: {a: b}, attachable: true", "docker exec app cat /sys/class/net/eth0/mtu")},
		{rows: "networks.name", steps: network(driver("known", "", "") + ", name: known"), shows: "p-peer-1 resolves app.known"},
		{rows: "networks.name", with: "another name in dnet", before28: remoteNames, steps: network(driver("shop", "", "")), shows: "p-peer-1 resolves app.p_own", mended: true},
		{rows: "networks.external, external.name", steps: network("external: {name: net}"), shows: connected},
		{rows: "networks.internal", before28: remoteNames, steps: network(plain + ", internal: true"), from29: unlistedPorts, shows: onOwn},
		{rows: "networks.internal", with: "a later change", before28: remoteNames, steps: slices.Concat(network(plain+", internal: true"), []step{{both, "compose down"}}, network(plain)), shows: "app goes out by IPv4",
			differs: `^-.*(goes out|port 8080|lists|www.example.test)`, doctor: "omitting --internal", note: "When Docker's network is removed, the dnet network remains and keeps its old settings. Run `dnet network rm` after `docker compose down`."},
		{rows: "networks.enable_ipv6", steps: network(plain + ", enable_ipv6: true"), shows: "app goes out by IPv6", since: 27, differs: ipv6Exit, doctor: "one_interface", note: noIPv6Exit},
		{rows: "networks.enable_ipv4", with: "false", steps: network(plain + ", enable_ipv6: true, enable_ipv4: false"), shows: "p-peer-1 reaches app@p_own/6", since: 28,
			differs: ipv4Exit, doctor: "one_interface", note: onlyIPv4Exit},
		{rows: "networks.ipam.driver", steps: network(strings.Replace(plain, `"null"`, "default", 1)), shows: onOwn, refused: "add --ipam-driver null", note: useNull},
		{rows: "networks.ipam.options", steps: network(driver("p_own", "", `options: {com.docker.network.ipam.serial: "true"}`)), shows: onOwn}, // without effect on the bridge too
		{rows: "networks.ipam.config.subnet", steps: network(driver("p_own", "", "config: [{subnet: 10.82.0.0/24}]"), showOwn), shows: "prints 10.82.0.", refused: noPool, note: useSubnet},
		{rows: "networks.ipam.config.gateway, ip_range, aux_addresses", shows: onOwn, refused: noPool, note: usePool,
			steps: network(driver("p_own", "", "config: [{subnet: 10.82.0.0/24, gateway: 10.82.0.9, ip_range: 10.82.0.128/25, aux_addresses: {a: 10.82.0.130}}]"))},
	}
}

func verbTrials() []trial {
	const (
		status    = "compose ps --all --format '{{.State}}'"
		published = "outside reaches port 8080/tcp: p-app-1"
		startedAt = "$(docker inspect -f '{{.State.StartedAt}}' p-app-1)"
	)
	verbs := func(lines ...string) []step {
		return append(project(`app: {image: box, networks: [net], ports: ["8080:80"], develop: {watch: [{path: src, action: restart}]}}`, ""), here(lines...)...)
	}
	all := []trial{
		{rows: "docker compose up", steps: verbs(up, up+"--force-recreate"), shows: published},
		{rows: "docker compose create", steps: verbs("compose create", status), shows: "prints created"},
		{rows: "docker compose start", steps: verbs(up, "compose stop", "compose start"), shows: published},
		{rows: "docker compose stop", steps: verbs(up, "compose stop", status), shows: "prints exited"},
		{rows: "docker compose restart", steps: verbs(up, "compose restart"), shows: published},
		{rows: "docker compose kill", steps: verbs(up, "compose kill", "docker wait p-app-1"), shows: "prints 137"},
		{rows: "docker compose kill", with: "a signal that the program survives", steps: verbs(up, "compose kill --signal USR1"), shows: published},
		{rows: "docker compose pause", steps: verbs(up, "compose pause"), shows: "p-app-1 is paused"},
		{rows: "docker compose unpause", steps: verbs(up, "compose pause", "compose unpause"), shows: published},
		{rows: "docker compose rm", steps: verbs(up, "compose rm --stop --force", status+" | wc -l"), shows: "prints 0"},
		{rows: "docker compose down", steps: network(driver("p_own", "", ""), "compose down app"), shows: "p-peer-1 is running"},
		{rows: "docker compose run", steps: verbs(up, "compose run --detach --name task app >&2"), shows: "far resolves task to task@net"},
		{rows: "docker compose run", with: "--use-aliases --service-ports", steps: verbs("compose run --detach --name task --use-aliases --service-ports app >&2"), shows: "far resolves app to task@net"},
		{rows: "docker compose scale", steps: append(project("app: {image: box, networks: [net]}", ""), here("compose scale app=3", "compose scale app=2")...), shows: "far resolves app to p-app-2@net"},
		{rows: "docker compose exec", steps: verbs(up, "compose exec -T app nc far 80 | cut -c -3"), shows: "prints net"},
		{rows: "docker compose port, ps", steps: verbs(up, "compose port app 80", "compose ps --format '{{.Ports}}'"), shows: "prints 0.0.0.0:8080$"},
		{rows: "docker compose stats", steps: verbs(up, "docker exec p-app-1 nc far 80 >&2", "compose stats --no-stream --format '{{.NetIO}}' | grep -c '[1-9].* / [1-9]'"), shows: "prints 1"},
		{rows: "docker compose commit, cp, export", steps: verbs(up, "exec >&2", "compose commit app copy", "compose cp app:/etc/hosts .", "compose export app | wc -c"), shows: published},
		{rows: "docker compose watch", shows: published, steps: verbs("mkdir -p src", up, "before="+startedAt, "$COMPOSE watch --no-up >&2 & trap 'kill -9 $!' EXIT",
			"await 'date >src/file; sleep 1; test $before != "+startedAt+"'")},
	}
	for i := range all {
		all[i].names = "app p-app-1 p-app-3"
	}
	return all
}
