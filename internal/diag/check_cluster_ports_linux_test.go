package diag_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

// The chains are those of ufw, in short: rules that cannot be evaluated must not hide closed ports.
func TestClusterPortsBehindUFW(t *testing.T) {
	p := newHost(t)
	for _, program := range []string{"iptables-nft", "iptables-legacy"} {
		t.Run(program, func(t *testing.T) {
			run := func(script string) { sh(t, p.host, strings.ReplaceAll(script, "X -", program+" -")) }
			run(`X -P INPUT DROP; X -N ufw-not-local; X -N ufw-user-input
				X -A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN; X -A ufw-not-local -j DROP
				X -A INPUT -p udp --sport 67 --dport 68 -j ACCEPT; X -A INPUT -j ufw-not-local
				X -A INPUT -d 224.0.0.251 -p udp --dport 5353 -j ACCEPT; X -A INPUT -j ufw-user-input
				X -A ufw-user-input -p tcp --dport 2386 -j ACCEPT`)
			defer run("X -F; X -X; X -P INPUT ACCEPT")
			if found := p.examine(t)["cluster-ports"]; found[0].Fix != "ufw allow 2386:2388/tcp; ufw allow 4786:4787/udp" || found[0].RunIn != "" {
				t.Errorf("closed: %+v", found)
			}
			run("X -A ufw-user-input -p tcp -m multiport --dports 80,2387:2388 -j ACCEPT; X -A ufw-user-input -p udp --dport 4786:4787 -j ACCEPT")
			if found := p.examine(t)["cluster-ports"]; found[0].Level != httpapi.LevelOK {
				t.Errorf("open: %+v", found)
			}
		})
	}
}
