package why

import (
	"testing"

	"github.com/docker/libnetwork/internal/diag"
)

func TestRelayedAdvice(t *testing.T) {
	for next, kept := range map[string]bool{
		"":                 true,
		diag.AcceptMarkFix: true,
		diag.DoctorThere:   true,
		`to allow it: dnet policy create 'allow1.a;b' --to 'app=it'\''s' --from 10.0.0.2 --port 80/tcp`: true,
		"to allow it: dnet policy create allow1.a;touch${IFS}x --from 10.0.0.2":                         false, // as the last release prints it
		"to allow it: dnet policy create 'a'\\';touch x #'":                                             false,
		"to allow it: dnet cluster rm --force a":                                                        false,
		"run: touch x; dnet doctor":                                                                     false,
		"accept it there; see the rules: dnet exec db -- nft list ruleset":                              true,
		"see the rules: dnet exec db -- nft flush ruleset":                                              false,
		"see the rules: dnet exec db -- nft list ruleset x":                                             false,
		"reboot; see the rules: dnet exec db -- nft list ruleset":                                       false,
		"restore it: dnet repair --controller a":                                                        false,
		"dnet why 'a\x1b[2J'":                                                                           false,
	} {
		if got := relayedAdvice(next); (kept && got != next) || (!kept && got != diag.DoctorThere) {
			t.Errorf("%q became %q", next, got)
		}
	}
}
