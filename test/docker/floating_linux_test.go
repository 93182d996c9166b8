package docker

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// The labels of Docker containers declare a floating address, which the host holds for as long as one of them runs.
func TestFloatingAddressByLabels(t *testing.T) {
	kerneltest.NeedLong(t)
	const address = "203.0.113.100"
	s := newClusterSite(t)
	// The LAN's first subnet was configured by this library, so it does not count as a segment.
	testhost.Run(t, s.Host, "ip", "address", "add", "203.0.113.1/24", "dev", kerneltest.LanLink)
	testhost.Run(t, s.Neighbor, "ip", "address", "add", "203.0.113.2/24", "dev", "eth0")
	run := func(name, service, publish, floating string) {
		s.run(name, "--network", "app", "--label", "dnet.service="+service, "--label", "dnet.service.publish="+publish, "--label", "dnet.service.floating="+floating)
	}
	awaitHeld := func(want bool) {
		s.await(fmt.Sprint("held to be ", want), func() error {
			if all := testhost.Run(t, s.Host, "ip", "-brief", "address"); strings.Contains(all, " "+address+"/") != want {
				return errors.New(all)
			}
			return nil
		})
	}

	run("blue", "shop", address+":443:80", "true")
	run("green", "shop", address+":443:80", "true")
	run("wiki1", "wiki", address+":8443:80", "true")
	s.run("private", "--network", "app", "--publish", "8080:80")
	for _, name := range []string{"blue", "green"} {
		s.awaitWeb(s.Neighbor, address+":443", name)
	}
	s.awaitWeb(s.Neighbor, address+":8443", "wiki1")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8080", "private")
	ok(t, closed(s.Neighbor, address+":8080"))
	ok(t, closed(s.Neighbor, kerneltest.HostIPv4+":443"))
	s.await("the holder", func() error { return s.says(address+":443->80/tcp on ", "service", "ls", "--balanced") })
	ok(t, s.says("holds the floating address "+address, "doctor"))

	s.dockerDo("stop", "blue", "wiki1")
	s.awaitWeb(s.Neighbor, address+":443", "green")
	s.dockerDo("stop", "green")
	awaitHeld(false)
	s.dockerDo("start", "blue")
	awaitHeld(true)
	s.awaitWeb(s.Neighbor, address+":443", "blue")

	run("far", "bad", "198.51.100.7:443:80", "true")
	run("bare", "bad", "443:80", "true")
	run("typo", "bad", "203.0.113.101:443:80", "yes")
	for _, reason := range []string{"it is on no host's segment", "no published port has an address", `is "yes": want true or false`} {
		s.await("doctor to name the label", func() error { return s.says(reason, "doctor") })
	}
	s.await("the kernel to match the records", func() error { _, err := s.tryDnet("repair", "--dry-run"); return err })
}
