package iptables

// ResetFirewalld undoes FirewalldInit and OnReloaded.
func ResetFirewalld() error {
	daemon.Lock()
	defer daemon.Unlock()
	client := daemon.client
	daemon.client, daemon.callbacks = nil, nil
	return client.Close()
}
