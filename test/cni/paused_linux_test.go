package cni

import (
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestPauseAndImageLabels has podman and containerd pause a backend, and run an image with the label origin=image.
func TestPauseAndImageLabels(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	testhost.Reserve(t, 1)
	all := matrixRuntimes(kerneltest.Conda(t, "podman"))
	host := strings.Replace(hostReady, `"config": {`, `"config": {"Labels": {"origin": "image"}, `, 1)
	for title, c := range map[string]struct{ pause, resume string }{
		"podman, netavark": {"podman pause web", "podman unpause web"},
		"containerd":       {"ctr task pause web", "ctr task resume web"},
	} {
		t.Run(title, func(t *testing.T) {
			r := all[slices.IndexFunc(all, func(r matrixRuntime) bool { return r.title == title })]
			h := &shell{participant: participant{title: title}}
			h.open(t)
			run(t, h.namespace, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "lan")
			run(t, h.namespace, "ip", "link", "set", "lan", "up")
			for _, script := range []string{
				"ADDRESS=192.0.2.1\n" + host + r.prepare, matrixHost, r.connect + "\nstart web --label role=front\nstart api --label origin=operator",
				"soon probe web\n" + c.pause + "\nsoon says 'reports it as paused' service inspect hello.app",
				c.resume + "\nsoon no says 'reports it as paused' service inspect hello.app\nsoon probe hello",
				`dnet policy create probe.app --to name=probe --from role=front --from origin=operator
				no says 'gains rights' doctor
				dnet policy create image.app --to name=probe --from origin=image
				says '"web": gains rights from policy "image.app" by the label "origin=image", which its image has' doctor
				no says '"api": gains rights' doctor`,
				r.remove,
			} {
				if h.do(script); t.Failed() {
					t.FailNow()
				}
			}
		})
	}
}
