package systemd

import (
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestCaddy puts examples/notes behind Caddy on one server, as in the HTTPS guide. It then adds the guide's second project,
// two more hosts, and a standby Caddy.
func TestCaddy(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	first := c.hosts[0]
	ca := newAuthority(t, newReader(t, c))
	ca.point(t, first.address)
	ca.pullTool(t, first, "caddy", `CMD ["env", "XDG_DATA_HOME=/data", "XDG_CONFIG_HOME=/config", "caddy", "run", "--config", "/etc/caddy/Caddyfile"]`)
	first.Run(t, "docker tag caddy caddy:2")
	first.pullExampleImages(t, "nginx python postgres")

	r := newExampleReader(t, c)
	own := r.laptops["client"]
	copyFiles(t, ca.file("root.crt"), own.host.file("/srv"))
	own.run(t, "echo cacert = /srv/root.crt >.curlrc")
	for _, h := range append([]*host{own.host}, c.hosts...) {
		h.Run(t, "echo nameserver "+testhost.Router+" >/etc/resolv.conf")
	}
	requireCertificates := func(t *testing.T, want int32) {
		t.Helper()
		if issued := ca.issued.Load(); issued != want {
			t.Errorf("the CA has issued %d certificates, want %d", issued, want)
		}
	}

	stage(t, "one server", func(t *testing.T) {
		r.followPage(t, applicationPage, "Deploy it", "Try it")
		r.followPage(t, httpsGuide, "Caddy")
		requireCertificates(t, 1)
	})
	stage(t, "two projects", func(t *testing.T) {
		requireWiki := func() {
			t.Helper()
			want := first.Run(t, "docker exec wiki-pages-1 hostname")
			own.host.Await(t, "curl -fsS --cacert /srv/root.crt https://"+wikiName+" | grep -x "+want)
		}

		r.followPage(t, httpsGuide, "Two projects behind one proxy")
		requireWiki()
		own.run(t, "cd wiki; dnet compose up --force-recreate")
		requireWiki()

		r.runInExample(t, "curl -fsS https://"+notesName+" | grep hello")
		requireCertificates(t, 2)
	})
	stage(t, "two hosts", func(t *testing.T) {
		r.runInExample(t, "git restore Caddyfile; (cd ~/wiki; dnet compose down); dnet compose up")
		r.followReadme(t, readmeMoreHosts)
		r.awaitMembers(t)

		ca.point(t, "192.0.2.100")
		r.followPage(t, httpsGuide, "Caddy on two hosts")
		requireCertificates(t, 3)
	})
}
