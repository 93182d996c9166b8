package systemd

import (
	"fmt"
	"strings"
	"testing"
)

// builtProject is a script that creates a project with everything that must reach the other hosts without a registry: a
// built image, a mounted directory and a secret.
const builtProject = `mkdir -p blog/conf; cd blog
printf 'FROM nginx\nCOPY version /version\n' >Dockerfile
printf 'host%s web\n' 1 2 3 >compose.hosts
cat >compose.yaml <<END
services:
  web:
    build: .
    restart: always
    ports: ["8080:80"]
    volumes: ["./conf:/conf:ro"]
    secrets: [key]
secrets:
  key: {file: ./key}
END
`

// addDeployer gives a host the login "deploy", which may use Docker and dnet, and has no other privilege.
func (h *host) addDeployer(t *testing.T) {
	h.Run(t, `groupadd --system dnet; useradd --create-home --groups docker,dnet --password '*' deploy
		install -d -o deploy -g deploy ~deploy/.ssh; install -m 600 -o deploy /etc/ssh/key ~deploy/.ssh
		echo 'IdentityFile ~/.ssh/key' >~deploy/.ssh/config
		dnet setup docker --socket-group dnet --restart`)
}

// deployer runs scripts as the user "deploy", in the project's directory on the first host.
type deployer struct{ *cluster }

func (d deployer) try(script string) (string, error) {
	return d.hosts[0].try("runuser -u deploy -- bash -e <<'SCRIPT'\ncd; [ ! -d blog ] || cd blog\n" + script + "\nSCRIPT")
}

// run runs a script, and fails the test unless the script succeeds and prints all the given texts.
func (d deployer) run(t *testing.T, script string, texts ...string) string {
	t.Helper()
	out, err := d.try(script)
	check(t, err)
	t.Logf("%s\n%s", script, out)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%s does not print %q", script, text)
		}
	}
	return out
}

// edit changes the image's source, a mounted file and the secret. It also replaces one mounted file by another.
func (d deployer) edit(t *testing.T, version int) {
	t.Helper()
	_, err := d.try(fmt.Sprintf(`echo image%d >version; echo site%[1]d >conf/site; rm -f conf/only*; touch conf/only%[1]d
		umask 077; echo key%[1]d >key.new; mv key.new key`, version))
	check(t, err)
}

// wantVersion checks that the containers on the given hosts see the given version of the edited files.
func wantVersion(t *testing.T, version int, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		got := h.Run(t, `docker exec blog-web-1 sh -ec 'cat /version /conf/site /run/secrets/key; ls /conf; stat -c %a:%u /run/secrets/key' | xargs`)
		if want := fmt.Sprintf("image%d site%[1]d key%[1]d only%[1]d site 600:%s", version, h.Run(t, "id -u deploy")); got != want {
			t.Errorf("the container of %s has %q, want %q", h.name, got, want)
		}
	}
}

// TestProjectWithoutRegistry deploys and changes a project as a user other than root, also while a host is off.
func TestProjectWithoutRegistry(t *testing.T) {
	d := deployer{newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")}
	d.installSSH(t)
	d.follow(t, "Install")
	d.follow(t, "Create the cluster")
	for _, h := range d.hosts {
		h.addDeployer(t)
	}
	up, third := d.hosts[:2], d.hosts[2]
	for _, h := range d.hosts[1:] {
		h.Run(t, "docker rmi nginx")
	}
	d.run(t, builtProject+`ssh host2 id -Gn | xargs -n 1 | sort | xargs`, "deploy dnet docker")

	stage(t, "deploy", func(t *testing.T) {
		d.edit(t, 1)
		d.run(t, "dnet compose up", "changed: host1, host2, host3;")
		wantVersion(t, 1, d.hosts...)
		check(t, blogServes(t, d.hosts, d.hosts))
	})
	stage(t, "change", func(t *testing.T) {
		d.edit(t, 2)
		d.run(t, "dnet compose up --build", "changed: host1, host2, host3;")
		wantVersion(t, 2, d.hosts...)
		check(t, blogServes(t, d.hosts, d.hosts))
	})
	stage(t, "one host is off", func(t *testing.T) {
		d.awaitMembers(t)
		third.cutPower(t)
		await(t, "the site without host3", func() error { return blogServes(t, up, up) })
		d.edit(t, 3)
		if out, err := d.try("dnet compose up --build"); err == nil || !strings.Contains(out, "--without host3") {
			t.Errorf("want a refusal that names the flag:\n%s", out)
		}
		wantVersion(t, 2, up[1])
		d.run(t, "dnet compose up --build --without host3", "changed: host1, host2;")
		wantVersion(t, 3, up...)
		check(t, blogServes(t, up, up))
	})
	stage(t, "it returns", func(t *testing.T) {
		third.powerOn(t)
		await(t, "the site without the old version", func() error { return blogServes(t, d.hosts, up) })
		third.Await(t, `test "$(docker inspect --format '{{.State.Running}}' blog-web-1)" = false`)
		d.run(t, "dnet compose ps", `container "blog-web-1" on host3 is not allowed to serve`)
		d.run(t, "dnet compose up", "changed: host3;")
		wantVersion(t, 3, d.hosts...)
		check(t, blogServes(t, d.hosts, d.hosts))
		if out := d.run(t, "dnet compose up; dnet compose ps", "changed: none;"); strings.Contains(out, "note:") {
			t.Error("the project is up to date, and has notes")
		}
	})
}
