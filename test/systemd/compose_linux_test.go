package systemd

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// sshWrapper runs the copy of this machine's ssh.
const sshWrapper = "#!/bin/sh\nLD_LIBRARY_PATH=/opt/ssh exec /opt/ssh/ssh \"$@\"\n"

// startPage moves a project that plain Compose runs on host1.
const startPage = "docs/guides/move-compose.md"

// installSSH lets root log in from each host to the others.
func (c *cluster) installSSH(t *testing.T) {
	c.sshFiles = testhost.SSHFiles(t, "/usr/sbin:/usr/bin")
	for _, h := range c.hosts {
		h.installSSH(t, c.sshFiles)
	}
}

// installSSH copies this machine's SSH programs, with all their libraries except glibc, and writes the files of /etc/ssh.
func (h *host) installSSH(t *testing.T, files map[string]string) {
	const copyPrograms = `programs="$(command -v ssh) $(command -v sshd)"
		cp $programs $(ldd $programs | grep -o '=> /[^ ]*' | cut -c 4- | grep -vE '/lib(c|m|resolv|pthread|dl)\.so' | sort -u) "$0"`

	h.Run(t, "mkdir -p /opt/ssh /etc/ssh; useradd --system sshd")
	if out, err := exec.Command("sh", "-ec", copyPrograms, h.file("/opt/ssh")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, text := range files {
		h.write(t, "/etc/ssh/"+name, []byte(text))
	}
	h.write(t, "/usr/bin/ssh", []byte(sshWrapper))
	h.write(t, "/etc/systemd/system/sshd.service", []byte("[Service]\nEnvironment=LD_LIBRARY_PATH=/opt/ssh\nRuntimeDirectory=sshd\n"+
		"ExecStart=/opt/ssh/sshd -D -e\n[Install]\nWantedBy=multi-user.target\n"))
	h.Run(t, "chmod 755 /usr/bin/ssh; chmod 600 /etc/ssh/key; systemctl enable --now sshd")
	h.Await(t, "ssh "+h.name+" true")
}

// TestMoveCompose runs the commands of docs/guides/move-compose.md, with updates under load, a broken image and a power cut.
func TestMoveCompose(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	first := c.hosts[0]
	first.Run(t, "mkdir bin /images/redis/data")
	copyFiles(t, os.Getenv("LIBNETWORK_DEB"), first.file("bin"))
	first.pull(t, "redis", `CMD ["redis-server", "--protected-mode", "no", "--dir", "/data"]`, "SIGTERM")
	r := newReader(t, c)
	for _, h := range c.hosts {
		h.Run(t, "systemd-run -p StandardOutput=append:/root/databases docker events --filter event=create --filter label=com.docker.compose.service=db")
	}
	r.followPage(t, startPage, "Create the cluster", "The application today", "Move it")
	var ways []way
	for _, h := range c.hosts {
		ways = append(ways, way{address: h.address + ":8080"})
	}

	stage(t, "updates", func(t *testing.T) {
		l := c.startLoad(t, ways)
		for range 5 {
			for _, h := range c.hosts {
				h.pullNginx(t)
			}
			if out := first.Run(t, "dnet compose up"); !strings.Contains(out, "changed: host1, host2, host3;") {
				t.Error("not all hosts were updated")
			}
		}
		l.judgeLossless(t)
		check(t, blogServes(t, c.hosts, c.hosts))
	})
	stage(t, "broken image", func(t *testing.T) {
		l := c.startLoad(t, ways)
		for _, h := range c.hosts {
			h.pullUnhealthyNginx(t)
		}
		if out, err := first.try("dnet compose up"); err == nil || !strings.Contains(out, "is unhealthy") || !strings.Contains(out, "changed: host1; unchanged: host2, host3") {
			t.Errorf("the update does not stop at host1:\n%s", out)
		}
		check(t, blogServes(t, c.hosts, c.hosts)) // host1 is rolled back
		for _, h := range c.hosts {
			h.pullNginx(t)
		}
		first.Run(t, "dnet compose up")
		l.judgeLossless(t)
	})
	stage(t, "one database", func(t *testing.T) {
		first.Run(t, "docker compose up -d --wait")
		for i, want := range []string{"2", "0", "0"} { // on the bridge, and on the overlay
			if got := c.hosts[i].Run(t, "wc -l <databases"); got != want {
				t.Errorf("%s has created %s databases, want %s", c.hosts[i].name, got, want)
			}
		}
	})
	stage(t, "power cut", func(t *testing.T) {
		c.hosts[2].cutPower(t)
		await(t, "the site without host3", func() error { return blogServes(t, c.hosts[:2], c.hosts[:2]) })
		c.hosts[1].Run(t, "docker run --rm --network blog_default redis redis-cli -h db get greeting | grep hello")
		c.hosts[2].powerOn(t)
		c.hosts[2].Await(t, `docker exec blog-web-1 true; test "$(docker ps --all --format '{{.Names}}')" = blog-web-1`)
		await(t, "the site with host3", func() error { return blogServes(t, c.hosts, c.hosts) })
	})
	stage(t, "go back with moved data", func(t *testing.T) {
		c.awaitMembers(t)
		first.Run(t, `sed -i 's/^host2 web$/& db/' compose.hosts; dnet compose up --move-data db
			dnet compose exec -T db redis-cli set written-on host2`)

		for _, step := range (lesson{startPage, []string{"Go back"}}).steps(t) {
			r.do(t, step)
			if strings.HasPrefix(step.Text, "docker compose up") {
				first.Await(t, "docker exec blog-db-1 redis-cli get written-on | grep -x host2")
			}
		}
	})
}

// pullUnhealthyNginx makes an image that listens, but fails its health check. A container that did not listen would count as
// still starting, and would not be rolled back.
func (h *host) pullUnhealthyNginx(t *testing.T) {
	t.Helper()
	h.write(t, "/images/nginx/etc/nginx/nginx.conf", []byte("daemon off; events {} http { access_log off; server { listen 80; return 503; } }"))
	h.pull(t, "nginx", `CMD ["nginx"]`, "SIGQUIT", "EXPOSE 80")
}

// judgeLossless is like judge, but allows no refused connection, because dnet compose withdraws a backend before Docker
// stops it.
func (l *load) judgeLossless(t *testing.T) {
	t.Helper()
	l.judge(t)
	if len(l.refused) > 0 {
		t.Errorf("want no refusal; the first was at %s", l.refused[0].to.Format(time.StampMilli))
	}
}

// judge stops the load, and fails the test if any reply was cut off. It tolerates a few refused connections, which happen
// with Docker's own commands between a stop signal and Docker's report of it.
func (l *load) judge(t *testing.T) {
	t.Helper()
	l.stop()
	t.Logf("%d downloads; %d of %d new connections were refused", l.loaded, len(l.refused), l.connections)
	check(t, errors.Join(l.broken...))
	// Allow 2% of connections to be refused. A stopping backend that stayed in the service until its exit would refuse a third of the new
	// connections for much of the test.
	if l.loaded == 0 || len(l.refused) > l.connections/50 {
		t.Error("want downloads, and few refusals")
	}
}

// blogServes returns an error unless the published port on each entry host balances requests over the web containers on the
// given hosts, without any failure.
func blogServes(t *testing.T, entries, hosts []*host) error {
	var want []string
	for _, h := range hosts {
		want = append(want, h.Run(t, "docker exec blog-web-1 hostname"))
	}
	slices.Sort(want)
	for _, h := range entries {
		// When the client comes to a host, that host may keep its connections for some seconds.
		var answers []string
		for end := time.Now().Add(10 * time.Second); len(answers) < 60 || (balanced(answers, want) != nil && time.Now().Before(end)); {
			name, err := h.get()
			if err != nil {
				return err
			}
			answers = append(answers, name)
		}
		if err := balanced(answers, want); err != nil {
			return err
		}
	}
	return nil
}
