package cnm

import "testing"

// A container that has lost one network's policies must stay closed when it loses another network, which has none.
func TestSecondLossKeepsTheClosure(t *testing.T) {
	for _, closed := range []Closure{{}, {Ingress: true}, {Egress: true}, {Ingress: true, Egress: true}} {
		sandbox := &Sandbox{ID: "container", Closed: closed}
		lost := []*Endpoint{{NetworkID: "open", SandboxID: sandbox.ID}}

		if got := ClosureWithout(NewRecords().View(), sandbox, lost); got != closed {
			t.Errorf("the closure %+v becomes %+v", closed, got)
		}
	}
}
