package iptables

import (
	"strings"
	"testing"
)

// Our rule must be appended, because the operator may add a rule after we have read the chain and before we write to it.
func TestServiceRuleIsAppended(t *testing.T) {
	for rules, want := range map[string]string{
		"": "-A DOCKER-USER -m",
		"-A DOCKER-USER -s 192.0.2.2/32 -j DROP\n":                           "-A DOCKER-USER -m",
		"-A DOCKER-USER -s 192.0.2.2/32 -j DROP\n-A DOCKER-USER -j RETURN\n": "-I DOCKER-USER 2 -m",
	} {
		saved := "*filter\n:DOCKER-USER - [0:0]\n" + rules + "COMMIT\n"
		script := Options{Instance: "0123456789ab"}.accepts(familyOf(false), saved, DockerAccepts{Services: true})
		if !strings.Contains(script, want) {
			t.Errorf("beside %q, the script lacks %q:\n%s", rules, want, script)
		}
	}
}
