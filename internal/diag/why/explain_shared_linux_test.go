package why_test

import (
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
)

// Only a probe shows that another program's bridge takes a packet. Another host must not get a plain verdict without it.
func TestAnotherHostGetsNoUntestedVerdict(t *testing.T) {
	p := town(t)
	diagtest.Shell(t, p.Namespace, `ip link add monitoring up type bridge; ip addr add 172.30.0.1/16 dev monitoring
		ip link add port up master monitoring type veth peer name far; ip link set far up`)

	const fromAdministrator, fromWorker = false, true
	for asker, want := range map[bool]string{fromAdministrator: httpapi.OutcomeDropped, fromWorker: httpapi.OutcomeUnknown} {
		said, err := why.AnswerShared(t.Context(), p.Options(), httpapi.Question{From: "host", To: "172.30.5.5", Port: 5432}, asker)
		if err != nil || said.Outcome != want || said.Leaves {
			t.Errorf("for a worker (%t), the outcome is %q, want %q: %v\n%s", asker, said.Outcome, want, err, diagtest.FormatSteps(said))
		}
	}
}
