package agent

import (
	"testing"
	"testing/fstest"
)

func TestIgnoresSignal(t *testing.T) {
	const sigterm, mask = 15, "0000000000004000\n"
	const init, child = "NSpid:\t70\t1\n", "NSpid:\t71\t7\n"

	for _, test := range []struct {
		name, status, child string
		want                bool
	}{
		{name: "PID 1 without a handler", status: init + "SigCgt:\t0000000000010002\n", want: true},
		{name: "a handler", status: init + "SigCgt:\t" + mask},
		{name: "a signalfd", status: init + "SigBlk:\t" + mask},
		{name: "the host's PID namespace", status: "NSpid:\t70\n"},
		{name: "SIG_IGN", status: "NSpid:\t70\nSigIgn:\t" + mask, want: true},
		{name: "tini", status: "Name:\tdocker-init\n" + init, child: child},
		{name: "tini, whose child ignores it", status: "Name:\ttini\n" + init, child: child + "SigIgn:\t" + mask, want: true},
		{name: "a process that has ended"},
	} {
		proc := fstest.MapFS{
			"70/status":           {Data: []byte(test.status)},
			"70/task/70/children": {Data: []byte("71 ")},
			"71/status":           {Data: []byte(test.child)},
		}

		if got := ignoresSignal(proc, "70", sigterm); got != test.want {
			t.Errorf("%s: got %t", test.name, got)
		}
	}
}
