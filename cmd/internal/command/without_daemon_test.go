package command

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

// laptop is a machine without a daemon. In its files of hosts, each word is a login. All hosts but "down" accept logins,
// and have the same fake daemon.
type laptop struct {
	t         *testing.T
	directory string
	socket    string
	variables map[string]string
	// logins lists the hosts that the last command has logged in to.
	logins []string
}

func newLaptop(t *testing.T) *laptop {
	sockets, err := os.MkdirTemp("", "dnet") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(sockets) })

	l := &laptop{t: t, directory: t.TempDir(), socket: filepath.Join(sockets, "s"), variables: map[string]string{}}
	new(fake).serve(t, l.socket)
	l.write("shop/src/main.go", "")
	t.Chdir(filepath.Join(l.directory, "shop/src"))

	return l
}

func (l *laptop) write(name, text string) {
	path := filepath.Join(l.directory, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		l.t.Fatal(err)
	}
}

func (l *laptop) ReadLogins(_ context.Context, path string) ([]sshlogin.Target, error) {
	text, err := os.ReadFile(path)

	var logins []sshlogin.Target
	for word := range strings.FieldsSeq(string(text)) {
		login, parseErr := sshlogin.Parse(word)
		err = errors.Join(err, parseErr)
		logins = append(logins, login)
	}
	return logins, err
}

func (l *laptop) ListDeployedLogins(context.Context) ([]sshlogin.Target, error) { return nil, nil }

func (l *laptop) LogIn(_ context.Context, login sshlogin.Target) (Tunnel, error) {
	l.logins = append(l.logins, login.String())
	if login.Host == "down" {
		return Tunnel{}, errors.New("log in to down: no route to host")
	}

	dial := func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", l.socket) }
	return Tunnel{Dial: dial, Close: func() {}}, nil
}

func (l *laptop) newApp(line string, output *os.File) *app {
	a := newApp(Options{
		Args: strings.Fields(line), Stdout: output, Stderr: output, Version: "1.0", SSH: l, Projects: l,
		Getenv: func(name string) string { return l.variables[name] },
	})
	a.daemonTraces = []string{filepath.Join(l.directory, "data")}

	return a
}

// run runs a command line, and returns its exit code and all its output.
func (l *laptop) run(line string) (int, string) {
	output, err := os.Create(filepath.Join(l.directory, "output"))
	if err != nil {
		l.t.Fatal(err)
	}
	defer output.Close() //nolint:errcheck // read below

	l.logins = nil
	a := l.newApp(line, output)
	code := a.execute(l.t.Context(), a.root(), a.Args)
	text, err := os.ReadFile(output.Name())
	if err != nil {
		l.t.Fatal(err)
	}
	return code, string(text)
}

// want runs a command line, and checks its logins and a part of its output.
func (l *laptop) want(line, says string, logins ...string) string {
	l.t.Helper()

	_, out := l.run(line)
	if !strings.Contains(out, says) || !slices.Equal(l.logins, logins) {
		l.t.Errorf("dnet %s logs in to %q, and says:\n%s\nwant %q, and %q", line, l.logins, out, logins, says)
	}
	return out
}

// adviceFor returns the advice for a command that has not found the default socket. It does not try that socket, which
// may be a real daemon's.
func (l *laptop) adviceFor(line string) string {
	a := l.newApp(line, nil)
	cmd, _, err := a.root().Find(a.Args)
	if err != nil {
		l.t.Fatal(err)
	}

	c, err := client.NewWithDialer(client.DefaultAddress, func(context.Context) (net.Conn, error) { return nil, os.ErrNotExist })
	if err != nil {
		l.t.Fatal(err)
	}
	defer c.Close()

	_, err = c.Version(l.t.Context())
	return adviceFor(cmd, a.adviseHost(l.t.Context(), cmd, err))
}

func TestReadingCommandsAskAProjectHost(t *testing.T) {
	l := newLaptop(t)
	l.write("shop/compose.hosts", "down deploy@host2:2222 host3")

	for _, line := range []string{"doctor", "version", "network ls", "cluster ls", "ps", "why c1 c2:80"} {
		out := l.want(line, "asking deploy@host2:2222 of compose.hosts", "down", "deploy@host2:2222")
		if !strings.Contains(out, "warning: log in to down") || strings.Contains(out, "cannot reach the daemon") {
			t.Errorf("dnet %s says:\n%s", line, out)
		}
	}
	l.want("--host ssh://host3 version", "Daemon:", "host3")

	l.write("shop/compose.hosts", "down")
	if code, out := l.run("doctor"); code == 0 || !strings.Contains(out, "no route to host") {
		t.Errorf("without a host, doctor exits with %d, and says:\n%s", code, out)
	}
}

func TestTargetChoosesTheHostsFile(t *testing.T) {
	l := newLaptop(t)
	l.write("shop/compose.staging.hosts", "stage")
	l.want("version", "has no compose.hosts, only compose.staging.hosts")

	l.write("shop/compose.hosts", "production")
	l.variables["DNET_TARGET"] = "staging"
	l.want("version", "asking stage of compose.staging.hosts", "stage")

	l.variables["DNET_TARGET"] = "stagin"
	l.want("version", "has no compose.stagin.hosts")
	l.variables["DNET_TARGET"] = "x/../compose"
	l.want("version", "want a name such as staging")
}

func TestOtherCommandsAdviseAHost(t *testing.T) {
	l := newLaptop(t)
	if got := l.adviceFor("doctor"); !strings.Contains(got, "add --host ssh://HOST") || !strings.Contains(got, "systemctl start") {
		t.Errorf("outside a project, the advice is %q", got)
	}

	l.write("shop/compose.hosts", "host1 host2")
	_, command, _ := strings.Cut(l.adviceFor("network create app"), "run: dnet ")
	if code, out := l.run(command); code != 0 || !slices.Equal(l.logins, []string{"host1"}) {
		t.Errorf("the advice %q logs in to %q, and says:\n%s", command, l.logins, out)
	}
	for _, line := range []string{"cluster join 192.0.2.1 secret", "exec c1 true"} {
		if got := l.adviceFor(line); strings.Contains(got, "--host") {
			t.Errorf("the advice for %s is %q", line, got)
		}
	}

	// A server whose daemon is stopped is no laptop.
	l.write("data", "")
	if got := l.adviceFor("doctor"); strings.Contains(got, "--host") || l.newApp("doctor", nil).lacksDaemon() {
		t.Errorf("on a server, the advice is %q", got)
	}
}

func TestOnlyReads(t *testing.T) {
	for line, want := range map[string]bool{
		"doctor": true, "doctor --rollback": true, "service inspect": true, "flows": true, "cluster top": true,
		"doctor --fix": false, "repair": false, "flows record": false, "cluster rm": false, "apply": false, "compose ls": false,
	} {
		cmd, flags, err := Root(Options{}).Find(strings.Fields(line))
		if err == nil {
			err = cmd.ParseFlags(flags)
		}
		if err != nil || onlyReads(cmd) != want {
			t.Errorf("%s: %v, want %t", line, err, want)
		}
	}
}
