package override

import (
	"fmt"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// merged returns the project that Compose sees on a host.
func merged(t *testing.T, file string, p *project.Project, host string, hosts ...*survey.Facts) *types.Project {
	t.Helper()
	text, err := NewSet(p, survey.Survey{Hosts: hosts}, nil).Encode(host)
	if err != nil || strings.Contains(string(text), "hunter2") {
		t.Fatalf("%v:\n%s", err, text)
	}
	return projecttest.Load(t, file, string(text))
}

func TestOverride(t *testing.T) {
	const file = `
services:
  web:
    image: x
    environment: [PASSWORD=$SECRET]
    labels: [auth=$SECRET]
    ports: ["8080:80", "127.0.0.1:90-92:190-192/udp", "81", "7000-7010:70"]
    links: ["db:database"]
    volumes: ["./a $$b:/conf:ro,z", "cache:/cache"]
    networks: [front, back]
  db:
    image: x
    ports: ["5432:5432"]
    deploy: {replicas: 1}
    volumes: ["data:/data"]
    networks: {back: {aliases: [pg], ipv4_address: 10.1.0.5, ipv6_address: "fd00::5"}}
  side.car: {image: x, network_mode: "service:db", pid: "service:db", volumes_from: [db]}
networks:
  front: {driver: bridge, driver_opts: {com.docker.network.bridge.name: br0}, labels: {key: $SECRET}}
  back: {internal: true, enable_ipv6: true, ipam: {config: [{subnet: 10.1.0.0/24}, {subnet: "fd00::/64", ip_range: "fd00::1:0/112"}]}}
volumes: {data: , cache: }`
	p := surveytest.Place(t, projecttest.Load(t, file), "h1 web;h2 web;network front: one_interface")
	first, second := merged(t, file, p, "h1"), merged(t, file, p, "h2")

	front, back := second.Networks["front"], second.Networks["back"]
	projecttest.Prints(t, "front", fmt.Sprint(front.Driver, front.DriverOpts, front.Labels), "dnetmap[com.docker.network.enable_ipv4:false driver:overlay families:ipv4 multicast:true network:app_front one_interface:true] map[key:hunter2]")
	projecttest.Prints(t, "back", fmt.Sprintf("%t %s %s %v", back.Internal, back.DriverOpts["subnet"], back.Ipam.Driver, back.Ipam.Config), "true 10.1.0.0/24,fd00::/64 null []")
	fixed, own := p.NetworkOf("back", false)
	projecttest.Prints(t, "the ranges", fmt.Sprint(own, fixed.IPv4Conf, fixed.IPv6Conf, fixed.DriverOpts),
		"true [{10.1.0.0/24 10.1.0.128/25  map[]}] [{fd00::/64 fd00::1:0/112  map[]}] map[encrypted:true multicast:true]")

	web := second.Services["web"]
	projecttest.Prints(t, "web's labels", web.Labels, "map[auth:hunter2 dnet.service:web dnet.service.publish:8080:80/tcp,[::]:8080:80/tcp,127.0.0.1:90-92:190-192/udp]")
	projecttest.Prints(t, "web's own ports", fmt.Sprintf("%d %d %s", len(web.Ports), web.Ports[0].Target, web.Ports[1].Published), "2 81 7000-7010")
	projecttest.Prints(t, "web's volumes", fmt.Sprint(web.Volumes, web.Volumes[0].Bind.CreateHostPath), "[/srv/app/a $b:/conf:ro,z cache:/cache:rw] true")

	db := first.Services["db"]
	in := db.Networks["back"]
	projecttest.Prints(t, "db", fmt.Sprint(db.GetScale(), len(db.Ports), db.Labels, in.Aliases, in.DriverOpts, in.Ipv4Address, in.Ipv6Address),
		"1 1 map[] [pg database] map[holder:app-db ip:10.1.0.5,fd00::5]")
	for _, name := range []string{"db", "side.car"} {
		s := second.Services[name]
		projecttest.Prints(t, "the absent "+name, fmt.Sprint(s.GetScale(), s.Volumes, project.SharedServicesOf(s), s.PullPolicy), "0 [] []never")
	}
}

func TestOverrideBesideOtherNetworks(t *testing.T) {
	const file = `
x-web: &web {image: x, ports: ["0.0.0.0:80:80"]}
services:
  own: {<<: *web, labels: {dnet.service: site, dnet.service.publish: "81:80"}, networks: {mine: {driver_opts: {holder: me}}}}
  both: {<<: *web, networks: [default, proxy]}
  only: {<<: *web, networks: [proxy]}
  inner: {<<: *web, networks: [back]}
  lan: {<<: *web, networks: [lan]}
networks:
  mine: {driver: dnet, driver_opts: {network: shop}, ipam: {driver: "null"}}
  proxy: {external: true}
  back: {internal: true}
  lan: {driver: macvlan}`
	p := surveytest.Place(t, projecttest.Load(t, file), "h1 own both only inner lan;h2 own both only inner lan")
	withProxy := &survey.Facts{Name: "h1", Networks: []survey.Network{{Name: "proxy", Driver: "dnet", Options: map[string]string{"network": "edge"}}}}
	model := merged(t, file, p, "h2", withProxy)
	for name, want := range map[string]string{
		"own":   "map[dnet.service:site dnet.service.publish:81:80] 1",
		"both":  "map[dnet.service:both.app_default dnet.service.publish:80:80/tcp] 0",
		"only":  "map[dnet.service:app-only dnet.service.publish:80:80/tcp] 0",
		"inner": "map[dnet.service:inner] 1",
		"lan":   "map[] 1",
	} {
		projecttest.Prints(t, name, fmt.Sprint(model.Services[name].Labels, len(model.Services[name].Ports)), want)
	}
	projecttest.Prints(t, "the user's options", fmt.Sprint(model.Networks["mine"].DriverOpts, model.Services["own"].Networks["mine"].DriverOpts), "map[network:shop] map[holder:me]")
	projecttest.Prints(t, "what down removes", p.OwnNetworks(), "[app_back app_default]")
}

func TestOverrideReplacesDockersSocket(t *testing.T) {
	const file = `
services:
  proxy: {image: x, volumes: ["/run/docker.sock:/tmp/docker.sock", "./conf:/conf"]}
  admin: {image: x, volumes: ["/var/run/docker.sock:/var/run/docker.sock"]}`
	p := surveytest.Place(t, projecttest.Load(t, file), "h1 proxy admin;h2 proxy admin;service proxy: dockerapi;service admin: start-first")
	if text, _ := NewSet(p, survey.Survey{}, nil).Encode("h2"); strings.Contains(string(text), "/conf") {
		t.Errorf("the override repeats a mount, which some releases of Compose would read differently:\n%s", text)
	}
	for _, host := range []string{"h1", "h2"} {
		services := merged(t, file, p, host).Services
		mounts := services["proxy"].Volumes
		projecttest.Prints(t, "proxy on "+host, fmt.Sprint(mounts, mounts[0].Bind), "[/run/libnetwork/docker-api/docker.sock:/tmp/docker.sock:ro /srv/app/conf:/conf:rw] <nil>")
		projecttest.Prints(t, "admin on "+host, services["admin"].Volumes[0].Source, "/var/run/docker.sock")
	}
}

func TestNamedReplicas(t *testing.T) {
	const file = "services: {etcd: {image: x}, web: {image: x}}"

	for line, want := range map[string]string{
		"host2":                    "etcd-host2",
		"deploy@Host2:2222":        "etcd-host2",
		"node.example.com":         "etcd-node-example-com",
		"root@192.0.2.2":           "etcd-192-0-2-2",
		"edge=ssh://root@10.0.0.2": "etcd-edge",
	} {
		p := surveytest.Place(t, projecttest.Load(t, file), line+" etcd web;other etcd;service etcd: named")
		overrides := NewSet(p, survey.Survey{}, nil)
		text, err := overrides.Encode(p.Hosts[0].Name)
		if err != nil {
			t.Fatal(err)
		}

		merged := projecttest.Load(t, file, string(text))
		projecttest.Prints(t, line, merged.Services["etcd"].Hostname, want)
		projecttest.Prints(t, "the host name of another service", merged.Services["web"].Hostname, "")

		projecttest.Prints(t, "the host name of a one-off container", overrides.ForOneOff().buildOverride("app", p.Hosts[0].Name).Services["etcd"].Hostname, "")
	}
}
