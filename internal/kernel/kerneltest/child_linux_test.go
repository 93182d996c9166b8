package kerneltest

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

func TestChildOutlivesOtherThreads(t *testing.T) {
	command := exec.Command("cat")
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, err := command.StdinPipe()
	if err == nil {
		err = StartChild(command)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 200 { // a goroutine that ends while it is locked ends its thread
		locked := make(chan struct{})
		go func() { runtime.LockOSThread(); close(locked) }()
		<-locked
	}
	if err := input.Close(); err != nil {
		t.Error(err)
	}
	if err := command.Wait(); err != nil {
		t.Errorf("the child did not end by itself: %v", err)
	}
}
