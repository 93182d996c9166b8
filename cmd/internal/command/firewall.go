package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/addhosts"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// needsOpening reports whether a finding says that the host's firewall drops traffic of containers or of the cluster.
func needsOpening(f httpapi.Finding) bool {
	return f.Level == httpapi.LevelWarning && (f.Check == "foreign-chains" || f.Check == "cluster-ports")
}

// fixFirewall repairs the problems in which the host's firewall drops traffic, by running the shell command that each
// such finding suggests. It returns an error if the daemon is on another machine or in another network namespace,
// because the commands would change the wrong firewall.
func (a *app) fixFirewall(ctx context.Context, c *client.Client, findings []httpapi.Finding) error {
	var commands []string
	for _, f := range findings {
		if !needsOpening(f) || slices.Contains(commands, f.Fix) { // skip duplicates: ufw uses the same command for IPv4 and IPv6
			continue
		}

		// RunIn identifies the daemon's machine and network namespace, and apiconn.Namespace those of this process.
		daemonIsLocal := strings.HasPrefix(c.Address(), "unix://")
		sameNamespace := daemonIsLocal && f.RunIn != "" && f.RunIn == apiconn.Namespace()
		if !sameNamespace {
			return errors.New("fix the firewall: the daemon is remote, or in another network namespace; " +
				`run the commands that "dnet doctor" prints on its host`)
		}
		commands = append(commands, f.Fix)
	}

	for _, command := range commands {
		a.notef("+ %s\n", command)
		if out, err := exec.CommandContext(ctx, "/bin/sh", "-ec", command).CombinedOutput(); err != nil {
			return fmt.Errorf("fix the firewall: %w: %s", err, strings.TrimSpace(string(out)))
		}
	}
	a.notef("ufw and firewalld keep these rules. Add those of nft and iptables to your firewall's configuration.\n")
	return nil
}

// fixOverSSH runs "dnet doctor --fix" as root on the host of an ssh:// address, whose firewall it must change, and
// returns the remaining findings.
func (a *app) fixOverSSH(ctx context.Context, from []string) ([]httpapi.Finding, error) {
	login, err := a.parseSSHHost()
	if err != nil {
		return nil, err
	}

	shell, err := addhosts.NewSSH()
	if err != nil {
		return nil, err
	}
	defer shell.Close()

	// The exit code is also 1 if a finding is an error, so only the output tells whether the command has worked.
	doctor := shellcmd.New("dnet doctor --fix --format json").Flag("--from", from...)
	report, messages, err := addhosts.RunScript(ctx, shell, login, doctor.String()+" || true")
	if err != nil {
		return nil, cnm.E("fix the firewall of "+login.String(), cnm.Unavailable, err)
	}
	a.noteLines(messages)

	var findings []httpapi.Finding
	if json.Unmarshal([]byte(report), &findings) != nil {
		return nil, exitCode(1) // the messages have the error
	}

	return findings, nil
}

// checkClusterPorts implements "dnet doctor --from": it checks that the firewall admits cluster traffic from the given
// addresses. With fix, it opens the closed ports, and returns the findings of a second check.
func (a *app) checkClusterPorts(ctx context.Context, c *client.Client, from []string, fix bool) ([]httpapi.Finding, error) {
	var addresses []netip.Addr
	for _, text := range from {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return nil, invalid("address", text, "want the IP address of another host")
		}
		addresses = append(addresses, address)
	}

	findings, err := c.CheckClusterPorts(ctx, addresses...)
	if err != nil || !fix || !slices.ContainsFunc(findings, needsOpening) {
		return findings, err
	}
	if err := a.fixFirewall(ctx, c, findings); err != nil {
		return nil, err
	}
	return c.CheckClusterPorts(ctx, addresses...)
}

// tunnelTime is how long tunnels may take to answer once their ports are open. WireGuard repeats a handshake after 5 s.
const tunnelTime = 15 * time.Second

// doctorAfterFix repeats the daemon's checks, for a while if other hosts still seem down.
func (a *app) doctorAfterFix(ctx context.Context, c *client.Client) ([]httpapi.Finding, error) {
	aboutPeer := func(f httpapi.Finding) bool { return f.Check == "peers" && f.Level == httpapi.LevelWarning }
	findings, err := c.Doctor(ctx)
	if slices.ContainsFunc(findings, aboutPeer) {
		a.notef("Waiting up to %s for the other hosts to answer.\n", tunnelTime)
	}
	for end := time.Now().Add(tunnelTime); slices.ContainsFunc(findings, aboutPeer) && time.Now().Before(end); {
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
		findings, err = c.Doctor(ctx)
	}
	return findings, err
}

// adviceTime is the timeout for the firewall check that adviseFirewall runs after another command.
const adviceTime = 10 * time.Second

// adviseFirewall prints the firewall rules that a cluster needs on this host. It prints nothing if the daemon reports none.
func (a *app) adviseFirewall(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, adviceTime)
	defer cancel()
	findings, _ := c.CheckFirewall(ctx)
	var fixes []string
	for _, f := range findings {
		if (needsOpening(f) || (f.Check == "cluster-ports" && f.Fix != "")) && !slices.Contains(fixes, f.Fix) {
			fixes = append(fixes, f.Fix)
		}
	}
	if len(fixes) > 0 {
		a.notef("\nThis host's firewall drops traffic of the cluster or its containers. To allow it, run as root:\n\n")
	}
	for _, fix := range fixes {
		a.notef("    %s\n", fix)
	}
}
