package builtin

// Status says how much of a pool is in use.
type Status struct {
	// Used counts the allocated addresses. It includes gateways, and addresses outside the sub-pool that were requested
	// explicitly.
	Used uint64
	// Available is the number of addresses that can still be allocated automatically. If the pool has a sub-pool, only
	// addresses in the sub-pool count. The value is capped at the largest uint64.
	Available uint64
	// Holders lists the names of the networks that use the pool, as given in cnm.PoolRequest.Holder. Empty names are
	// omitted.
	Holders []string
}

// Status returns a pool's usage, or NotFound for an unknown pool.
func (m *IPAM) Status(poolID string) (Status, error) {
	p, err := m.pool(opStatus, poolID)
	if err != nil {
		return Status{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	status := Status{Used: p.used, Available: p.size().minus(number{low: p.usedInRange}).uint64()}
	if p.holder != "" {
		status.Holders = []string{p.holder}
	}
	return status, nil
}
