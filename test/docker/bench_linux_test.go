package docker

import (
	"errors"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// BenchmarkRun runs a container with a published port on the installed engine and on the one with this library, in turns.
func BenchmarkRun(b *testing.B) {
	engines, took := make(map[string]*site), make(map[string][]time.Duration)
	for name, daemon := range map[string]string{"installed": "dockerd", "built": builtEngine(b)} {
		s := newHost(b)
		s.daemon, engines[name] = daemon, s
		s.startEngine()
		s.importImage()
	}
	run := []string{"run", "--rm", "--publish", "8080:80", image, "echo"}
	for b.Loop() {
		for name, s := range engines {
			begin := time.Now()
			s.dockerDo(run...)
			took[name] = append(took[name], time.Since(begin))
		}
	}
	for name, s := range engines {
		slices.Sort(took[name])
		b.ReportMetric(float64(took[name][len(took[name])/2].Milliseconds()), name+"-median-ms")
		b.ReportMetric(float64(s.started(run...)), name+"-processes")
		before := s.rules()
		s.run("www", "--publish", "8080:80")
		b.ReportMetric(float64(s.rules()-before), name+"-iptables-rules")
	}
}

// started counts the programs that the engine starts for a command.
func (s *site) started(arguments ...string) int {
	s.t.Helper()
	trace := s.start("strace", "strace", "-f", "-e", "trace=execve", "-p", strconv.Itoa(s.engine.Process.Pid))
	s.await("strace", func() error {
		if !strings.Contains(s.scratch.Log("strace"), "attached") {
			return errors.New("it has not attached")
		}
		return nil
	})
	s.dockerDo(arguments...)
	s.end(&trace, syscall.SIGKILL)
	return strings.Count(s.scratch.Log("strace"), "execve(")
}

func (s *site) rules() int {
	s.t.Helper()
	var text []byte
	ok(s.t, kerneltest.Do(s.Host, func() (err error) { text, err = exec.Command("iptables-save").Output(); return err }))
	return strings.Count(string(text), "\n-A ")
}
