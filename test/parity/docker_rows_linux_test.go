package parity

import "strings"

// connected is the fact which shows that a trial's container works on the network "net". onOwn shows the same for the
// network "own", which the trial creates.
const (
	connected = `far reaches \S*app\S*@net by tcp`
	onOwn     = `(far|p-peer-1) reaches \S*app\S*@\S*own by tcp`
)

// Errors with which Docker itself refuses a setting on a network that has the null IPAM driver.
const (
	noPool     = "null ipam driver does not handle specific address"
	noAddress  = "user.specified IP address is supported only|no configured subnet"
	noAddress6 = noAddress + "|null ipam driver does not handle IPv6"
)

// The notes that several rows share.
const (
	useIP        = "Docker rejects a static address because it does not know the network's subnet. Use the endpoint option `ip=ADDRESS`. Docker 29 ignores the address instead of failing, and `dnet doctor` reports the ignored address."
	useSubnet    = "dnet allocates the addresses. Use the driver option `subnet=CIDR`."
	usePool      = "dnet allocates the addresses. Pass these settings to `dnet network create`, and then let Docker join that network."
	useNull      = "Docker would allocate the same addresses on every host. Use the IPAM driver `null`."
	useAlias     = "Compose ignores a link if the target service runs no container on this host. Give the target service a network alias."
	noLinkLocal  = "Containers on other hosts cannot reach the link-local address. Use the endpoint option `ip=ADDRESS`."
	onlyIPv4Exit = "Outbound traffic and published ports still use IPv4 instead of IPv6. Use the driver option `one_interface`."
	noIPv6Exit   = "Containers can reach each other over IPv6, but cannot reach external IPv6 addresses. Published ports do not preserve the source address of IPv6 clients. Use the driver option `one_interface`."
)

// ipv6Exit matches the differences that noIPv6Exit explains.
const ipv6Exit = `^-\S+ goes out by IPv6|outside reaches port 8080/tcp by IPv6`

// ipv4Exit matches the differences that onlyIPv4Exit explains.
const ipv4Exit = ipv6Exit + `|^\+.*(goes out by IPv4|8080)`

// Differences with a Docker before 28.
const (
	remoteNames = `^-(app resolves .*(far|p-peer-1)|(far|p-peer-1) resolves .*app)[@.]\S+$`
	// On Docker's bridge, a container gets no reply from a UDP port that its own host publishes. On the overlay, containers
	// on another host do get one.
	udpHairpin = `^\+(far|stranger) reaches port \w+/udp`
)

func ignoredIP(r *trial) {
	r.refused, r.differs, r.doctor = "", "^.prints inet|"+ipv6Exit, "use the endpoint option ip="
}

// unlistedPorts sets the expected difference for internal networks, on which neither site publishes a port.
func unlistedPorts(r *trial) { r.differs = "^-app lists 80/tcp$" }

func here(lines ...string) []step { return []step{{first, strings.Join(lines, "\n")}} }

// run returns the steps that start the container "app" on the network "net".
func run(flags string, then ...string) []step {
	return append(here("start app --network net "+flags), here(then...)...)
}

// connect returns the steps that start the container "app" on the network "other", and then connect it to "net".
func connect(flags string, then ...string) []step {
	return append(here("start app --network other", "docker network connect "+flags+" net app"), here(then...)...)
}

// create returns the steps that create the network "own", and put the containers "far" and "app" on it.
func create(flags string, then ...string) []step {
	return append([]step{{both, "create own " + flags}, {second, "docker network connect own far"}, {first, "start app --network own -p 8080:80"}}, here(then...)...)
}

// Scripts that inspect the container "app" from inside.
const (
	showDevice  = `docker exec app ip route get 10.81.0.250 | grep -o 'dev [^ ]*'`
	showLink    = `docker exec app ip address show $(` + showDevice + `)`
	showMAC     = showLink + ` | grep -o 'ether [^ ]*'`
	showAddress = showLink + ` | grep -o 'inet [^ ]*'`
	showIPv6    = `docker exec app ip address | grep -o 'inet6 fd[^ ]*'`
	showDNS     = `docker exec app grep -v '^#' /etc/resolv.conf`
	showSysctl  = `docker exec app cat /proc/sys/net/ipv4/conf/$(` + showDevice + ` | cut -c 5-)/log_martians`
	showOwn     = `docker exec app ip -o address | grep -o ' 10\.82\.0\.'`
)

// linkLocal adds steps in which a container on the second host connects to a link-local address of the container "app".
func linkLocal(steps []step) []step {
	return append(steps, step{second, `start peer --network net --link-local-ip 169.254.7.8
		docker exec peer nc -w 3 169.254.7.7 80 | cut -d ' ' -f 2`})
}

const (
	sysctlOption = "com.docker.network.endpoint.sysctls=net.ipv4.conf.IFNAME.log_martians=1"
	dualStack    = "--ipv6 <<--subnet |-o subnet=>>fd00:82::/64"
)

func runTrials() []trial {
	return []trial{
		{rows: "docker run --network, --name", steps: run(""), shows: "far resolves app to app@net"},
		{rows: "docker run --network", with: "two networks", steps: run("--network other -p 8080:80"), shows: "stranger reaches app@other"},
		{rows: "docker run --network", with: "a bridge network too", steps: here("docker network create local >/dev/null", "start app --network net --network local -p 8080:80"), shows: connected},
		{rows: "docker run --network", with: "none", steps: here("start app --network none"), shows: "app is running"},
		{rows: "docker run --network", with: "bridge", steps: here("start app -p 8080:80"), shows: "far reaches port 8080/tcp: app"},
		{rows: "docker run --network", with: "container:NAME", steps: here("start app --network container:near"), shows: "app reaches far@net by tcp: far sees near@net"},
		{rows: "docker run --network", with: "a container of another host", steps: here("start app --network container:far"), shows: "app reaches near@net",
			refused: "No such container", note: "Containers that share a network namespace must run on the same host."},
		{rows: "docker run --network", with: "host", steps: here("start app --network host"), shows: "app reaches near@net",
			differs: `^-app reaches \w+@`, note: "The host cannot reach containers at their overlay addresses. Enable [host access](../guides/access.md)."},
		{rows: "docker run --network", with: "driver-opt=ip", steps: here("start app --network name=net,<<|driver-opt=>>ip=10.81.0.77", showAddress), shows: "prints inet 10.81.0.77/24", mended: true},
		{rows: "docker run --network-alias", steps: run("--network-alias api --network-alias Api.Example.org --network-alias my_db"), shows: "far resolves Api.Example.org to app@net"},
		{rows: "docker run --network-alias", with: "one alias on two hosts", before28: `^-\w+ resolves api`, steps: append(run("--network-alias api"), step{second, "start peer --network net --network-alias api"}), shows: "near resolves api to peer@net"},
		{rows: "docker run --network-alias", with: "an outside name", steps: run("--network-alias " + outsideName), shows: "far resolves www.example.test to app@net"},
		{rows: "docker run --network-alias", with: "the other records of an outside name", steps: run("--network-alias " + outsideName), shows: "far resolves _acme-challenge.www.example.test TXT to token"},
		{rows: "docker run --hostname, --domainname", steps: run("--hostname mail --domainname corp.test", "docker exec app hostname -f"), names: "mail.corp.test", shows: "far resolves mail to app@net"},
		{rows: "docker run --hostname", with: "its line in /etc/hosts", steps: run("--hostname mail", `docker exec app grep mail /etc/hosts | sed 's/\.[0-9]*\s/.N /'`), shows: "prints 10.81.0.N mail",
			differs: `^.prints .*N mail`, onlyIn: 28, note: "Docker 28 writes the container's address in IPv4-mapped form, such as `::ffff:10.0.0.2`, so `hostname -i` can print that form. Use the host name instead of the address."},
		{rows: "docker run --uts", steps: run("--uts host"), names: "host1", shows: connected},
		{rows: "docker run --add-host", steps: run("--add-host far:192.0.2.254", "docker exec app nc far 80"), shows: "prints outside"},
		{rows: "docker run --add-host", with: "host-gateway", steps: run("--add-host gate:host-gateway -p 8080:80", "await 'docker exec app nc -w 3 gate 8080 | grep -o ^net'"), shows: "prints net"},
		{rows: "docker run --dns", before28: remoteNames, doctorBefore28: "asks " + secondDNS, steps: run("--dns " + secondDNS), shows: "app resolves www.example.test to " + secondDNS},
		{rows: "docker run --dns-search, --dns-option", before28: "^-app resolves (the ID of )?far to|^-prints net$", steps: run("--dns-search example.test --dns-option ndots:2", showDNS, "docker exec app nc far 80 | cut -c -3", "docker exec app nc www 80"), shows: "prints outside"},
		{rows: "docker run --link", steps: run("--link near:db"), names: "db", shows: "app resolves db to near@net"},
		{rows: "docker run --link", with: "an alias that another container has", steps: run("--link near:far"), shows: "app resolves far to near@net", mended: true},
		{rows: "docker run --link", with: "a container of another host", before28: "^-app resolves db", steps: run("--link far:db"), names: "db", shows: "app resolves db to far@net", mended: true},
		{rows: "docker run --ip", steps: run("--ip 10.81.0.78", showAddress), shows: "prints inet 10.81.0.78/24", refused: noAddress, note: useIP, from29: ignoredIP},
		{rows: "docker run --ip6", steps: here("create own "+dualStack, "start app --network own --ip6 fd00:82::77", showIPv6), shows: "prints inet6 fd00:82::77/", refused: noAddress6, note: useIP, from29: ignoredIP},
		{rows: "docker run --link-local-ip", steps: linkLocal(run("--link-local-ip 169.254.7.7")), shows: "prints 169.254.7.8",
			differs: "^-prints 169", doctor: "link-local address 169.254.7.7", note: noLinkLocal},
		{rows: "docker run --mac-address", steps: run("--mac-address 02:11:22:33:44:55", showMAC), shows: "prints ether 02:11:22:33:44:55"},
		{rows: "docker run --sysctl", steps: run("--sysctl net.ipv4.conf.all.rp_filter=1 --sysctl net.ipv6.conf.all.disable_ipv6=1 -p 8080:80", "docker exec app cat /proc/sys/net/ipv4/conf/all/rp_filter"), shows: "prints 1"},
		{rows: "docker run --cap-drop, --read-only, --user", steps: run("--cap-drop ALL --read-only --user 1000"), shows: connected},
		{rows: "docker run --cap-add", with: "NET_ADMIN, to add an address", shows: "prints net",
			steps:   append(run("--cap-add NET_ADMIN", "docker exec app ip address add 10.81.0.200/24 $("+showDevice+")"), step{second, "docker exec far nc -w 3 10.81.0.200 80 | cut -c -3"}),
			differs: "^-prints net", note: "Hosts forward traffic only for addresses that dnet allocated, because policies rely on those addresses. Use a [service's VIP](../guides/services.md)."},
		{rows: "docker run --restart", steps: run("--restart always -p 8080:80", "await 'docker exec app nc 127.0.0.1 80' >/dev/null; kill $(docker inspect -f '{{.State.Pid}}' app)", `await "docker inspect -f '{{.RestartCount}} {{.State.Status}}' app | grep '1 running'"`), shows: connected},
		{rows: "docker run --rm", steps: here("docker run --rm --name app --network net box nc far 80 | cut -c -3"), names: "app", shows: "prints net"},
		{rows: "docker run --health-cmd", steps: run("--health-cmd 'exit 1' --health-interval 1s --health-retries 1", `await "docker inspect -f '{{.State.Health.Status}}' app | grep unhealthy"`), shows: "far resolves app to app@net"},
	}
}

func portTrials() []trial {
	return []trial{
		{rows: "docker run --publish", before28: udpHairpin, steps: run("-p 8080:80 -p 8081:81/udp"), shows: "outside reaches port 8081/udp: app sees outside"},
		{rows: "docker run --publish", with: "an address", steps: run("-p 127.0.0.1:8080:80 -p 192.0.2.1:8082:80 -p [2001:db8::1]:8083:80"), shows: "loopback reaches port 8080/tcp: app"},
		{rows: "docker run --publish", with: "a range", steps: run("-p 8080-8081:80-81 -p 20000-20010:80"), shows: "outside reaches port 8081/tcp: app"},
		{rows: "docker run --publish", with: "a port in use", steps: run("-p 8080:80", "start rival --network net -p 8080:80"), names: "rival", shows: "fails"},
		{rows: "docker run --publish-all, --expose", steps: run("-P --expose 80"), shows: "outside reaches port ephemeral/tcp: app"},
	}
}

func createTrials() []trial {
	const subnet = "--subnet 10.82.0.0/24 "
	return []trial{
		{rows: "docker network create --driver, --label, --attachable", steps: create("--label a=b --attachable", "docker network inspect -f '{{.Labels}} {{.Attachable}}' own"), shows: onOwn},
		{rows: "docker network create --internal", before28: remoteNames, steps: create("--internal"), from29: unlistedPorts, shows: onOwn},
		{rows: "docker network create --ipv6", steps: create(dualStack), shows: "app goes out by IPv6", since: 27, differs: ipv6Exit, doctor: "one_interface", note: noIPv6Exit},
		{rows: "docker network create --ipv4", with: "false", steps: create("--ipv4=false " + dualStack), shows: "far reaches app@own/6", since: 28,
			differs: ipv4Exit, doctor: "one_interface", note: onlyIPv4Exit},
		{rows: "docker network create --subnet", steps: create(subnet, showOwn), shows: "prints 10.82.0.", refused: noPool, note: useSubnet},
		{rows: "docker network create --gateway, --ip-range, --aux-address", steps: create(subnet + "--gateway 10.82.0.9 --ip-range 10.82.0.128/25 --aux-address a=10.82.0.130"), shows: onOwn, refused: noPool, note: usePool},
		{rows: "docker network create --ipam-driver", steps: create("--ipam-driver default"), shows: onOwn, refused: "add --ipam-driver null", note: useNull},
		{rows: "docker network create --ipam-opt", steps: create("--ipam-opt com.docker.network.ipam.serial=true"), shows: onOwn}, // without effect on the bridge too
		{rows: "docker network create --scope", with: "local", steps: create("--scope local"), shows: onOwn},
		{rows: "docker network create --scope", with: "swarm", steps: create("--scope swarm"), shows: "fails"},
		{rows: "docker network create --ingress", steps: create("--ingress"), shows: "fails"},
		{rows: "docker network create --config-only, --config-from", shows: onOwn, steps: append([]step{{both, `exec >/dev/null
			docker network create --config-only <<|--ipam-driver null -o network=own -o driver=overlay>> template
			docker network create <<|-d dnet>> --config-from template own`}}, create("")[1:]...)},
	}
}

// optionTrials returns the trials for the options of Docker's bridge driver, and for the dnet options that replace a Docker
// flag.
func optionTrials() []trial {
	const row, prefix = "docker network create --opt", "-o com.docker.network."
	all := []trial{
		{rows: row, with: "subnet", steps: create("<<--subnet |-o subnet=>>10.82.0.0/24", showOwn), shows: "prints 10.82.0."},
		{rows: row, with: "driver.mtu", steps: create(prefix+"driver.mtu=1300", "docker exec app cat /sys/class/net/eth0/mtu"), shows: "prints 1300"},
		{rows: row, with: "one_interface", steps: create(dualStack + " <<|-o one_interface=true>>"), shows: "app goes out by IPv6", since: 27,
			differs: "^-app lists", note: "Published ports work, but Docker does not list them. List them with `dnet port`."},
	}
	const gateway = "External traffic goes through Docker's `docker_gwbridge` network, which is configured separately. Use the driver option `one_interface`."
	for _, o := range [][3]string{
		{"bridge.name", "own0", "You cannot configure the host interfaces of an overlay network."},
		{"bridge.inhibit_ipv4", "true", "You cannot configure the host interfaces of an overlay network."},
		{"bridge.enable_icc", "false", "Use a [policy](../guides/policies.md) to restrict traffic between containers."},
		{"bridge.host_binding_ipv4", "127.0.0.1", "Use the driver option `one_interface`, or specify the host address in each published port."},
		{"container_iface_prefix", "lan", "Set `interface_name` for each container."},
		{"bridge.enable_ip_masquerade", "false", gateway},
		{"bridge.gateway_mode_ipv4", "routed", gateway},
		{"bridge.gateway_mode_ipv6", "routed", gateway},
		{"bridge.trusted_host_interfaces", "eth0", gateway},
		{"host_ipv4", "192.0.2.1", gateway},
		{"host_ipv6", "2001:db8::1", gateway},
	} {
		all = append(all, trial{rows: row, with: o[0], steps: here("create own "+prefix+o[0]+"="+o[1], "docker network inspect -f '{{.Options}}' own"), shows: o[0], refused: o[0] + `": not for overlay networks`, note: o[2]})
	}
	return all
}

// networkTrials returns the trials for the remaining "docker network" commands.
func networkTrials() []trial {
	return []trial{
		{rows: "docker network connect --alias", steps: connect("--alias api"), shows: "far resolves api to app@net"},
		{rows: "docker network connect --driver-opt", steps: connect("--driver-opt "+sysctlOption, showSysctl), shows: "prints 1", since: 27},
		{rows: "docker network connect --gw-priority", steps: append(connect("--gw-priority -1"), step{second, "start peer --network net --network other"}), shows: "app resolves peer to peer@other", since: 28},
		{rows: "docker network connect --gw-priority", with: "a bridge network too", since: 28, shows: "prints 0",
			steps: here("docker network create --subnet 10.82.0.0/24 local >/dev/null", "start app --network local -p 8080:80", "docker network connect --gw-priority 1 net app",
				"docker exec app ip route | grep -c 'default via 10.82' || true"),
			differs: "^.prints", doctor: "gateway priority", note: "The priority sets the order in which networks are searched for a name. The default route stays on the bridge network. Use the driver option `one_interface`."},
		{rows: "docker network connect --gw-priority", with: "one_interface", since: 28, shows: "prints 0",
			steps: here("docker network create --subnet 10.82.0.0/24 local >/dev/null", "start app --network local", "create own <<|-o one_interface=true>>",
				"docker network connect --gw-priority 1 own app", "docker exec app ip route | grep -c 'default via 10.82' || true")},
		{rows: "docker network connect --ip", steps: connect("--ip 10.81.0.78", showAddress), shows: "prints inet 10.81.0.78/24", refused: noAddress, note: useIP, from29: ignoredIP},
		{rows: "docker network connect --ip6", steps: run("", "create own "+dualStack, "docker network connect --ip6 fd00:82::77 own app", showIPv6), shows: "prints inet6 fd00:82::77/", refused: noAddress6, note: useIP, from29: ignoredIP},
		{rows: "docker network connect --link", steps: connect("--link near:far"), shows: "app resolves far to near@net", mended: true},
		{rows: "docker network connect --link-local-ip", steps: linkLocal(connect("--link-local-ip 169.254.7.7")), shows: "prints 169.254.7.8",
			differs: "^-prints 169", doctor: "link-local address 169.254.7.7", note: noLinkLocal},
		{rows: "docker network disconnect", steps: run("--network other -p 8080:80", "docker network disconnect net app"), names: "app.net", shows: "outside reaches port 8080/tcp: app"},
		{rows: "docker network disconnect --force", steps: run("-p 8080:80", "docker network disconnect --force net app"), names: "app", shows: "app is running"},
		{rows: "docker network connect", with: "a container that has left its last network", steps: run("-p 8080:80", "docker network disconnect net app", "docker network connect net app"), shows: "outside reaches port 8080/tcp: app"},
		{rows: "docker network inspect --verbose, --format", steps: here(`docker network inspect --verbose --format '{{range .Containers}}{{println .Name}}{{end}}{{range .IPAM.Config}}{{.Subnet}}{{end}}' net`), shows: "prints near",
			differs: `^-prints (far|10.81.0.0/24)|^\+prints 0.0.0.0/0`, note: "Docker does not show [the subnet](docker.md#the-subnet-in-docker) or the containers on other hosts. Use `dnet network inspect`."},
		{rows: "docker network ls --filter", steps: here("docker network ls --filter name=net --format '{{.Name}} {{.Scope}}'"), shows: "prints net local"},
		{rows: "docker network rm", with: "a network in use", steps: run("", "docker network rm net"), shows: "fails"},
		{rows: "docker network rm --force", steps: append([]step{{both, "create own; docker network rm --force own"}}, create("")...), shows: onOwn},
		{rows: "docker network prune --filter, --force", steps: append([]step{{both, "create own --label old=1; docker network prune --force --filter label=old"}}, create("")...), shows: "prints own"},
	}
}
