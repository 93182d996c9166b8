package systemd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
)

const backupPage = "docs/operations/backup.md"

// TestApplicationBackedUp installs the manual's two timers, and lets systemd start their services. It then replaces the only
// server with an empty one at the same address, and restores the archive that the timer has made.
func TestApplicationBackedUp(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker")
	c.installSSH(t)
	server := c.hosts[0]
	server.pullExampleImages(t, "nginx python postgres")

	r := newExampleReader(t, c)
	own := r.laptops["client"].withUserUnits(t)
	r.laptops["client"] = own

	stage(t, "deploy", func(t *testing.T) {
		r.followPage(t, applicationPage, "Deploy it")
		await(t, "the first note", func() error { return postNote(server, "hello", requestLimit) })
	})
	stage(t, "the cluster's timer", r.scheduleClusterBackup)
	stage(t, "the project's timer", r.scheduleProjectBackup)
	stage(t, "a failed backup", func(t *testing.T) {
		own.run(t, "touch -d '40 days ago' backups/notes-old.tar")
		before := own.run(t, "cksum backups/*.tar")
		server.cutPower(t)

		if _, err := own.try("systemctl --user start notes-backup.service"); err == nil {
			t.Error("the service succeeds without a server")
		}
		if after := own.run(t, "cksum backups/*.tar"); after != before {
			t.Errorf("the backups were\n%s\nand are\n%s", before, after)
		}
		own.run(t, "journalctl --user -u notes-backup.service | grep 'dnet: .*host1'; rm backups/notes-old.tar")
	})
	stage(t, "restore", func(t *testing.T) {
		server.wipe(t)
		server.powerOn(t)
		server.Run(t, "systemctl is-system-running --wait; "+addSudoLogin)
		server.installSSH(t, c.sshFiles)
		server.pullExampleImages(t, "nginx python postgres")
		c.stripServers(t)

		r.restoreBehindClosedPort(t)
		requireUploads(t, own, "http://"+server.address+"/uploads", []string{"later"})
		check(t, postNote(server, "restored", requestLimit))
		server.requireOutput(t, queryNotes+"'SELECT text FROM notes ORDER BY id'", "hello\nlater\nrestored")
	})
}

// missLastRun returns a script that makes a persistent timer start its service now, as if the machine had been off for two
// days. systemd reads the time of a timer's last run from a file in the directory stamps.
func missLastRun(systemctl, stamps, timer string) string {
	return fmt.Sprintf("%[1]s stop %[3]s; touch -d '2 days ago' %[2]s/stamp-%[3]s; %[1]s start %[3]s", systemctl, stamps, timer)
}

// scheduleClusterBackup follows the page, and checks that its timer makes a file that restore accepts.
func (r reader) scheduleClusterBackup(t *testing.T) {
	server := r.hosts[0]
	r.followPage(t, backupPage, "Daily backups")
	server.requireOutput(t, "systemd-analyze verify dnet-backup.service dnet-backup.timer", "")

	server.Run(t, "rm /var/backups/dnet/*.backup; "+missLastRun("systemctl", "/var/lib/systemd/timers", "dnet-backup.timer"))
	server.Await(t, "dnet cluster restore --dry-run /var/backups/dnet/???.backup | grep notes_default")
}

// scheduleProjectBackup follows the guide, and then adds the note and the upload "later". Only the backup that the timer
// starts can contain them.
func (r reader) scheduleProjectBackup(t *testing.T) {
	own, server := r.laptops["client"], r.hosts[0]

	for _, step := range (lesson{statefulPage, []string{"Schedule the backup"}}).steps(t) {
		r.do(t, step)
		if strings.Contains(step.Text, "enable-linger") { // a login would have started the user's systemd
			own.host.Await(t, "systemctl is-active user@$(id -u "+own.user+")")
		}
	}
	if warnings := own.run(t, "systemd-analyze --user verify notes-backup.service notes-backup.timer"); warnings != "" {
		t.Errorf("systemd warns of the units:\n%s", warnings)
	}

	check(t, postNote(server, "later", requestLimit))
	check(t, postUpload(server, "later", requestLimit))
	own.run(t, `rm backups/*.tar; touch -d '32 days ago' backups/notes-expired.tar; touch -d '29 days ago' backups/notes-kept.tar
		`+missLastRun("systemctl --user", ".local/share/systemd/timers", "notes-backup.timer"))

	own.host.Await(t, "test ! -e "+own.home()+"/backups/notes-expired.tar")
	own.run(t, "rm backups/notes-kept.tar")
	own.host.requireOutput(t, "stat -c %a "+own.home()+"/backups/*", "600")
}

// withUserUnits returns a laptop whose user can use sudo and "systemctl --user". These hosts have no pam_systemd, so it names
// the runtime directory itself, both to the user and to the user's systemd.
func (l laptop) withUserUnits(t *testing.T) laptop {
	t.Helper()

	l.host.Run(t, `apt-get install -y /srv/sudo/*.deb; echo '`+l.user+` ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/reader
		mkdir -p /etc/systemd/system/user@.service.d
		printf '[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/%%i\n' >/etc/systemd/system/user@.service.d/runtime.conf
		systemctl daemon-reload`)
	l.variables = "USER=" + l.user + " XDG_RUNTIME_DIR=/run/user/" + l.host.Run(t, "id -u "+l.user)

	return l
}

// restoreBehindClosedPort follows the guide while a visitor keeps connecting to the site. The server must refuse each
// connection until the guide's last "up" begins. From then on, the visitor must never see the site without its data.
func (r reader) restoreBehindClosedPort(t *testing.T) {
	server := r.hosts[0]
	steps := lesson{statefulPage, []string{"Restore on a new server"}}.steps(t)
	opening := slices.IndexFunc(steps, func(step pages.Step) bool { return step.Text == "dnet compose up --leave-data proxy\n" })
	if opening < 0 {
		t.Fatal("the guide does not deploy the rest")
	}

	early := startWriter(t, busyPause, func(string) error { return checkRefused(server) })
	for _, step := range steps[:opening] {
		r.do(t, step)
	}
	early.awaitSuccess(t)

	late := startWriter(t, busyPause, func(string) error { return checkNotEmpty(server) })
	early.stop()
	for _, step := range steps[opening:] {
		r.do(t, step)
	}
	late.awaitSuccess(t)
	late.stop()

	refused, answered := early.results()
	t.Logf("the server has refused %d connections during the restore", len(refused))
	if len(answered) > 0 {
		t.Errorf("%d connections were not refused during the restore; the first: %v", len(answered), answered[0])
	}
	if _, empty := late.results(); len(empty) > 0 {
		t.Errorf("%d requests have found the site without its data; the first: %v", len(empty), empty[0])
	}
}

// checkRefused returns an error unless the host refuses a connection to the site's port. A timeout would prove nothing.
func checkRefused(h *host) error {
	conn, err := net.DialTimeout("tcp", h.address+":80", requestLimit)
	switch {
	case err == nil:
		return errors.Join(errors.New("the port is open"), conn.Close())
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil
	}

	return err
}

// checkNotEmpty returns an error if the application answers without the note "later". It accepts a closed port, and a
// proxy that cannot reach the application yet.
func checkNotEmpty(h *host) error {
	browser := http.Client{Timeout: holdLimit, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := browser.Get("http://" + h.address + "/")
	if err != nil {
		return nil //nolint:nilerr // no answer is no wrong answer
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	page, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusBadGateway && !strings.Contains(string(page), "<p>later</p>") {
		return fmt.Errorf("%s answers %s: %s", h.name, reply.Status, page)
	}

	return err
}
