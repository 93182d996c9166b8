package dnet

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A worker runs containers like any host. Neither its daemon nor its certificate can change anything else.
func TestWorker(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	one, worker := hosts[0], hosts[1]
	one.dnet("cluster", "init")
	line := joinLine(t, one.dnet("cluster", "token", "--role", "worker"))
	for _, m := range hosts[1:] {
		m.dnet(line...)
	}
	one.dnet("network", "create", "--driver", "overlay", "app")
	one.serve("app", "db")
	worker.connect("app", "web", "--service", "front")
	kerneltest.Serve(t, worker.dnet("sandbox", "key", "web"), "front", 80)
	worker.await("the administrator's container", func() error { return worker.fetch("web", "db") }, worker.daemon.log)
	one.await("the worker's service", func() error { return one.fetch("db", "front") }, worker.daemon.log)

	for _, command := range []string{"network create --driver overlay more", "policy create open.app --to app=db --from all", "cluster rm --force rack3", "service unpublish --force db.app",
		"service create mine.app"} {
		worker.refuse("is a worker", strings.Fields(command)...)
	}
	worker.refuse("only etcd members issue join tokens", "cluster", "token")
	worker.wantMetrics(`etcd_member_up{member="192.0.2.1"} 1`)
	wantWorkerRefused(t, newIntruder(worker, t).store, "libnetwork/global/host/"+one.dnet("info", "--format", "{{.ControllerID}}"))

	// Three administrators would all be etcd members by now, or about to be.
	list, err := newIntruder(one, t).store.MemberList(t.Context())
	if err != nil || len(list.Members) != 1 {
		t.Errorf("the etcd members are %v: %v", list, err)
	}
	if _, err := os.Stat(worker.folder + "/data/cluster/authority-key.pem"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the CA key on a worker: %v", err)
	}
	worker.dnet("container", "rm", "--force", "web")
	worker.await("the end of its service", func() error {
		out, err := worker.try("cluster", "leave")
		if err == nil && out != "" {
			t.Errorf("leave says %s", out)
		}
		return err
	}, worker.daemon.log)
	if out := one.dnet("cluster", "ls"); strings.Contains(out, "rack2") {
		t.Errorf("the worker has left its record behind:\n%s", out)
	}
}

// wantWorkerRefused calls etcd with a worker's certificate. The key is a record of another host.
func wantWorkerRefused(t *testing.T, c *clientv3.Client, key string) {
	t.Helper()
	ctx, conn := t.Context(), c.ActiveConnection()
	if found, err := c.Get(ctx, key); err != nil || len(found.Kvs) != 1 {
		t.Fatalf("a worker reads %v: %v", found, err)
	}
	never, remove := clientv3.Compare(clientv3.Version(key), "=", -1), []clientv3.Op{clientv3.OpDelete(key)}
	errs := make(map[string]error)
	_, errs["put"] = c.Put(ctx, key, "{}")
	_, errs["delete"] = c.Delete(ctx, key)
	_, errs["transaction"] = c.Txn(ctx).Then(remove...).Commit()
	_, errs["failure branch"] = c.Txn(ctx).If(never).Else(remove...).Commit()
	_, errs["nested"] = c.Txn(ctx).Then(clientv3.OpTxn([]clientv3.Cmp{never}, nil, remove)).Commit()
	_, errs["range"] = c.Txn(ctx).Then(clientv3.OpDelete("libnetwork/", clientv3.WithPrefix())).Commit()
	_, errs["another's commits"] = c.Txn(ctx).Then(clientv3.OpPut("libnetwork.commits/other/1", "")).Commit()
	_, errs["compact"] = c.Compact(ctx, 1)
	_, errs["lease"] = c.Grant(ctx, 60)
	_, errs["list members"] = c.MemberList(ctx)
	_, errs["add a member"] = c.MemberAddAsLearner(ctx, []string{"https://192.0.2.2:2388"})
	_, errs["alarms"] = c.AlarmList(ctx)
	_, errs["add a user"] = c.UserAdd(ctx, "root", "")
	snapshot, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	if err == nil {
		_, err = snapshot.Recv()
	}
	errs["snapshot"] = err
	for what, err := range errs {
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s: %v", what, err)
		}
	}
	// A write that has only lost a race fails as it does for any host.
	if answer, err := c.Txn(ctx).If(never).Then(remove...).Commit(); err != nil || answer.Succeeded {
		t.Errorf("a lost race: %v, %v", answer, err)
	}
}
