package engine_test

import (
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func outputIn(namespace string, arguments ...string) (out []byte, err error) {
	command := exec.Command(arguments[0], arguments[1:]...)
	err = kerneltest.Do(namespace, func() error {
		out, err = command.CombinedOutput()
		return err
	})
	return out, err
}
