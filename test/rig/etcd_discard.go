package rig

// DiscardEtcd replaces the member list and the Store of a cluster of RunDaemons that all hosts have left, so that one can create
// another.
func (c *Cluster) DiscardEtcd() {
	c.Advance(0)
	c.Store = NewStore()
	c.etcd = &etcd{store: c.Store, running: make(map[uint64]bool)}
}
