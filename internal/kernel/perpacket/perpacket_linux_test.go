package perpacket_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/perpacket"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// want runs a script, and then checks that the result of Find contains text. If text is empty, the result must be empty too.
func want(t *testing.T, namespace, script, text string) {
	t.Helper()
	var got string
	err := kerneltest.Do(namespace, func() error {
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		got, err = perpacket.Find(func(table string) bool { return table == "ours" })
		return err
	})
	if err != nil || !strings.Contains(got, text) || (got == "") != (text == "") {
		t.Errorf("%s\ngot %q, %v; want %q", script, got, err, text)
	}
}

func TestNftables(t *testing.T) {
	kerneltest.RequireRoot(t)
	namespace := kerneltest.NewNamespace(t)
	for rules, text := range map[string]string{
		`iifname eth0 ip saddr 10.0.0.0/8 tcp dport { 22, 80-90 } ct mark set 1 counter accept
		fib saddr . iif oif missing drop; tcp flags & (fin|syn) == fin|syn drop; ip ttl set 9
		tcp flags syn tcp option maxseg size set rt mtu; ct count over 9 reject
		limit rate 1/second log; limit rate 1/second jump logs
		ct state new limit rate 1/second accept; tcp flags syn jump polices
		icmp type echo-request limit rate 1/second accept; ip protocol icmp jump polices
		ct state established,related accept; tcp dport 22 limit rate 1/second accept`: "",

		"dup to 192.0.2.9":                                                    `table "t" has a dup rule (family ip, chain "c", handle `,
		"limit rate over 200 kbytes/second drop":                              "a limit rule",
		"limit name slow drop":                                                "a limit rule",
		"limit rate 1/second goto logs":                                       "a limit rule",
		"limit rate 1/second meta mark set 1":                                 "a limit rule",
		"ct state new,established jump polices":                               `chain "polices"`,
		"ct state != new jump polices":                                        `chain "polices"`,
		"ip protocol != icmp jump polices":                                    `chain "polices"`,
		"tcp dport vmap { 80: jump polices }":                                 `chain "polices"`,
		"iifname eth0 ct state established accept; tcp dport 80 jump polices": `chain "polices"`,
		"ct state established accept; udp dport 4788 jump polices":            `chain "polices"`,
		"add @clients { ip saddr limit rate over 9/second } drop":             "a meter rule",
		"ip saddr @limited drop":                                              "a meter rule",
		"numgen random mod 9 0 drop":                                          "a numgen rule",
		"meta length 99 drop":                                                 "a meta rule",
		"ip length 99 drop":                                                   "a payload rule",
		"@th,256,32 1 drop":                                                   "a payload rule",
		"tcp window set 9":                                                    "a payload rule",
		"ct bytes > 99 drop":                                                  "a ct rule",
		"tcp flags psh drop":                                                  "a TCP flags rule",
	} {
		want(t, namespace, `nft 'flush ruleset
			table ip ours { chain c { quota 1 bytes; }; }
			table ip t {
				limit slow { rate over 1/second; }
				set clients { type ipv4_addr; flags dynamic; }
				set limited { type ipv4_addr; limit rate over 1/second; }
				chain logs { ct state invalid return; log; }
				chain polices { limit rate 1/second return; drop; }
				chain n { type nat hook prerouting priority 0; numgen inc mod 2 0 dnat to 10.0.0.1; }
				chain c { type filter hook forward priority 0; `+rules+`; }
			}'`, text)
	}
}

func TestIptables(t *testing.T) {
	kerneltest.RequireRoot(t)
	for program, monitor := range map[string]string{"iptables-nft": "192.0.2.9", "iptables-legacy": "192.0.2.9", "ip6tables-legacy": "2001:db8::9"} {
		namespace := kerneltest.NewNamespace(t)
		for rules, text := range map[string]string{
			`! -i br0 -o br0 -p tcp --dport 80 -m comment --comment web -j ACCEPT; -m addrtype --dst-type LOCAL; -m conntrack --ctstate DNAT -j ACCEPT;` +
				`-m limit -j logs; -p tcp --syn -j polices; -p 1 -j polices; -m conntrack --ctstate NEW -m recent --set;` +
				`-m state --state ESTABLISHED -j ACCEPT; -p tcp -j polices`: "",

			"-j TEE --gateway " + monitor:             "a TEE rule",
			"-m limit -j ACCEPT":                      "a limit rule",
			"-m limit -g logs":                        "a limit rule",
			"-m recent --set":                         "a recent rule",
			"-m string --algo bm --string x -j DROP":  "a string rule",
			"-p tcp ! --syn -j polices":               `chain "polices"`,
			"! -p 1 -j polices":                       `chain "polices"`,
			"-m conntrack ! --ctstate NEW -j polices": `chain "polices"`,
			"-i br0 -m state --state ESTABLISHED -j ACCEPT; -p tcp -j polices": `chain "polices"`,
		} {
			want(t, namespace, fmt.Sprintf("echo '*filter\n:logs -\n:polices -\n-A logs -j LOG\n-A polices -m limit -j RETURN\n-A polices -j DROP\n"+
				"-A FORWARD %s\nCOMMIT' | %s-restore", strings.ReplaceAll(rules, ";", "\n-A FORWARD "), program), text)
		}
	}
}

func TestUfwIsHarmless(t *testing.T) {
	kerneltest.RequireRoot(t)
	kerneltest.NeedLong(t)
	// Run ufw with a private copy of its configuration, changed so that it loads no modules and sets no sysctls.
	want(t, kerneltest.NewNamespace(t), "cd "+t.TempDir()+`; cp -a /etc/ufw /etc/default .
		sed -Ei 's/^(IPT_MODULES|IPT_SYSCTL)=.*/\1=/' default/ufw
		unshare --mount sh -ec 'mount --bind ufw /etc/ufw; mount --bind default /etc/default; ufw limit 22/tcp; ufw allow log 80; ufw --force enable'
		iptables-save | grep -q 'ufw-not-local -m limit'`, "")
}
