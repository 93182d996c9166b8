package dnet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// savedMembership returns the membership record on a host's disk.
func (m *machine) savedMembership() *membership.Host {
	m.t.Helper()
	host, err := m.membership().Load()
	if err != nil {
		m.t.Fatal(err)
	}
	return host
}

// awaitGenerationAbove waits until a host has saved a generation with a higher number, and returns that number.
func (m *machine) awaitGenerationAbove(earlier uint64) (number uint64) {
	m.t.Helper()
	m.await(fmt.Sprint("a generation above ", earlier), func() error {
		if number = m.savedMembership().Known.Generation.Number; number <= earlier {
			return fmt.Errorf("it knows generation %d", number)
		}
		return nil
	}, m.daemon.log)
	return number
}

// The host that restores a backup has missed a recovery that another host has seen. The restored cluster must get a higher
// generation than that recovery too, or the other host would ignore it. Since the recovery, the other host knows the
// restoring host only as a learner.
func TestRestoreBesideHostsOfDifferentGenerations(t *testing.T) {
	kerneltest.NeedLong(t)
	hosts, one, two, three := threeMembers(t)
	one.protect("saved")
	one.settle()
	backup := three.folder + "/backup"
	three.dnet("cluster", "backup", backup)

	three.powerOff()
	two.powerOff()
	one.dnet("cluster", "recover")
	two.powerOn()
	one.protect("later")
	two.hasPolicies("later", "saved")
	absent := three.savedMembership()
	recovered := two.awaitGenerationAbove(absent.Known.Generation.Number)
	two.await("the third host as a learner", func() error {
		if learners := two.savedMembership().Learners; !slices.Contains(learners, absent.Address) {
			return fmt.Errorf("the learners are %v", learners)
		}
		return nil
	}, two.daemon.log)

	one.powerOff()
	three.powerOn()
	three.dnet("cluster", "restore", "--force", backup)
	three.protect("restored")
	three.awaitGenerationAbove(recovered)
	two.hasPolicies("restored", "saved")

	one.powerOn()
	awaitMembers(hosts...)
	one.hasPolicies("restored", "saved")
}
