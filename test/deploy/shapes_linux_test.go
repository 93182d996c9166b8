package deploy

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestDeploy runs dnet compose on projects of several shapes.
func TestDeploy(t *testing.T) {
	kerneltest.NeedLong(t)
	f := newFleet(t, 3)
	image(t, f[0], "box", "one")
	f[0].Run(t, "docker tag box box:1")
	t.Run("store", func(t *testing.T) {
		p := project{f, t, "store"}
		p.leaveBridge()
		p.update()
		p.operate()
		p.move()
		p.down()
	})
	t.Run("fixed", func(t *testing.T) { project{f, t, "fixed"}.fixed() })
	t.Run("jobs", func(t *testing.T) { project{f, t, "jobs"}.jobs() })
	t.Run("guest", func(t *testing.T) { project{f, t, "guest"}.guest() })
}

func (p project) leaveBridge() {
	p.run("docker compose up -d --wait; docker compose exec db sh -c 'echo named >/data/x; echo anonymous >/scratch/x'")
	p.fails("dnet compose up", "host1\nhost2\nhost3\n")
	p.place("host1 web", "host2 web", "host3 web")
	p.fails("dnet compose up </dev/null", "Take it down", "nothing has changed")
	p.run("dnet compose up --dry-run; test ! -e compose.override.yaml", "host3: would create web")
	p.runs("db web||")

	p.run("echo y | dnet compose up", "changed: host1, host2, host3;")
	p.runs("db web|web|web")
	p.serves("192.0.2.2", 8080, "1 1 1")
	p.run("dnet compose exec db cat /data/x /scratch/x", "named\nanonymous")
	p.each("docker volume ls --quiet --filter name=store", "store_data||")
	p.each("docker exec store-web-1 sh -ec 'cat /motd; wget -qO- database; wget -qO- db.store_back' | cut -d / -f 1", "db db hello|db db hello|db db hello")
	p.fails("dnet compose exec db ping -c 1 -W 1 "+testhost.Router, "unreachable")
	p.each("busybox wget -qO- 127.0.0.1:8090 | cut -d / -f 1", "1|1|1")
	if _, err := testhost.Get("192.0.2.2", 8090); err == nil {
		p.t.Error("the LAN reaches the port on 127.0.0.1")
	}
	testhost.IP(p.t, "address", "add", "2001:db8::fe/64", "dev", "lan", "nodad")
	p.fleet[1].Run(p.t, "ip address add 2001:db8::2/64 dev eth0 nodad")
	p.serves("2001:db8::2", 8080, "1 1 1")

	p.run(`before=$(docker ps -q); docker compose up -d; test "$before" = "$(docker ps -q)"; ! grep hunter2 compose.override.yaml`)
	p.run("dnet compose up", "changed: none;")
}

func (p project) update() {
	p.fails("VERSION=bad dnet compose up", "host1: container store-web-1 is unhealthy", "web is rolled back",
		"changed: host1; unchanged: host2, host3")
	p.serves("192.0.2.1", 8080, "1 1 1")
	p.run(`echo VERSION=2 >.env; db=$(docker ps -qf name=db); dnet compose up --force-recreate --scale db=1 web; test "$db" = "$(docker ps -qf name=db)"`)
	p.serves("192.0.2.3", 8080, "2 2 2")
	p.runs("db web|web|web")
}

func (p project) operate() {
	p.run("dnet compose ps | awk '{print $1, $2}' | xargs", "HOST NAME host1 store-db-1 host1 store-web-1 host2 store-web-1 host3 store-web-1")
	p.run("dnet compose ps --format json web", `{"Host":"host3",`)
	p.run("dnet compose logs --tail 5 web | tr -s ' '", "host1 web-1 | started 2", "host3 web-1 | started 2")
	p.run("dnet compose pull --policy missing", "host1: pull db web", "host3: pull web")
	p.run("dnet compose stop web")
	p.runs("db||")
	p.run("dnet compose start", "changed: host1, host2, host3;")
	p.serves("192.0.2.1", 8080, "2 2 2")
	p.run("dnet compose restart db", "host1: restart db\n", "host1: restart web\n", "host3: restart web") // a link asks for that
	p.run("dnet compose logs db | grep -c started", "2")
}

func (p project) move() {
	p.place("host1 web", "host2 web")
	p.fails("dnet compose up", "has containers on host3 (web)")
	p.place("host1 web", "host2 db", "host3")
	p.fails("dnet compose up", `service "db" would leave its data on host1`, "volume store_data")
	p.runs("db web|web|web")
	p.run("dnet compose up --leave-data db")
	p.run("dnet compose stop db")
	p.place("host1 web")
	p.fails("dnet compose up", "has containers on host2 (db)", `service "db" would leave its data on host2`)
	p.place("host1 web", "host2 db", "host3")
	p.run("dnet compose start db")
	p.serves("192.0.2.1", 8080, "2")
	p.run("docker compose up -d; docker compose run --rm web wget -qO- db", "db/")
	p.runs("web|db|")
	p.place("host1 web", "host2 db web")
	p.run(findAdvice(p.t, p.fails("dnet compose up", "are open on host3"), "to close them there, run: "))
	p.serves("192.0.2.1", 8080, "2 2")
}

func (p project) fixed() {
	p.run("docker context create third --docker host=ssh://host3")
	p.place("192.0.2.1 client", "second=ssh://root@192.0.2.2:22 vpn panel", "host3=third dns")
	p.run("dnet compose up")
	p.runs("client|panel vpn|dns")
	p.run("dnet compose exec client sh -ec 'wget -qO- 172.29.0.2; wget -qO- 172.29.0.3; ping -c 1 fd00:29::2'", "dns/", "panel/")
	p.serves("192.0.2.2", 8081, "panel")
	p.run("dnet compose up --force-recreate dns; dnet compose exec panel wget -qO- 172.29.0.2", "changed: host3;", "dns/")
	p.run("docker compose up -d")
	p.runs("client|panel vpn|dns")
	p.run("dnet compose exec dns ip route", "default via 172.29.0.1 ")
	p.run("{ echo; echo 'network default: two_interfaces'; } >>compose.hosts")
	p.fails("dnet compose up", "first run: dnet compose down")
	p.down()
	p.run("dnet compose up; dnet compose exec dns ip route", "dev eth1")
	p.down()
}

func (p project) jobs() {
	p.place("host1 app", "host2 migrate", "host3 seed tool")
	p.fails("CODE=3 dnet compose up", "dnet: host2: container jobs-migrate-1 has exited with code 3")
	p.run("dnet compose ps", `container "jobs-migrate-1" on host2: it exited with code 3; it has no restart policy`)
	p.runs("db||")
	line := p.run("dnet compose up >log 2>&1 || { cat log; false; }; grep ^COMPOSE_FILE= log", "compose.yaml:compose.override.yaml:compose.dnet.yaml")
	p.runs("app db||")
	p.serves("192.0.2.1", 8082, "built")
	p.each("cat '/var/lib/my projects/jobs/out/'* 2>/dev/null | cut -d / -f 1", "|db|")
	p.run("echo " + line + " >.env; docker compose --profile tools up -d")
	p.runs("app db||")
	p.run(`echo input | dnet compose run --rm -T -e A=b tool sh -c 'echo "$A $(cat) <$1>"; exit 7' - '$x -v' || echo code $?`, "b input <$x -v>", "code 7")
	p.run("dnet compose --profile tools up --no-deps --scale tool=2 tool")
	p.runs("app db||tool tool")
	p.run("dnet compose down; test -e compose.dnet.yaml", "the networks stay, for the containers of tool")
	p.down()
}

// guest tests a project whose compose.hosts does not list the host on which the command runs. The test ends with the loss of
// a host.
func (p project) guest() {
	p.place("host2 web", "host3 web")
	_, create, _ := strings.Cut(p.fails("dnet compose up", "host2 lacks the external network proxy"), "run there: ")
	create, _, _ = strings.Cut(create, "\n")
	for _, h := range p.fleet {
		h.Run(p.t, create)
	}
	p.run("docker run -d --name other --network proxy --network-alias web -e VERSION=other box; dnet compose up; docker compose up -d || true")
	p.runs("|web|web")
	p.serves("192.0.2.2", 8083, "guest guest")
	p.fails("busybox wget -qO- 192.0.2.1:8083", "refused")
	p.run("dnet compose exec web wget -qO- other", "other/")
	p.down()
	p.run("dnet network inspect proxy; dnet compose up")

	check(p.t, p.fleet[1].PowerOff())
	p.fails("dnet compose up", "host2 does not answer", "--without host2")
	p.run("dnet compose up --without host2", "left out: host2")
	p.fails("dnet compose ps", "host2 does not answer", "guest-web-1")
	p.run("dnet compose exec web wget -qO- other", "other/")
	p.place("host3 web")
	p.fails("dnet compose up", "dnet cluster rm host2")
	p.run("dnet cluster rm --force host2; dnet compose up")
	p.serves("192.0.2.3", 8083, "guest")
}
