package model

// Cuts returns the backends whose open connections by a probe are reset by a step. Connections to its other backends must survive.
// Judged is false if the manual promises neither. An Outage is taken to last until its host is lost.
func (w *World) Cuts(step Step, p Probe) (backends []string, judged bool) {
	after := w.After(step)
	balanced := p.Path == VIP || p.Path == Ingress
	if p.UDP || !balanced || w.Outage.Host != 0 || !w.expect(p).Must {
		return nil, false
	}
	switch s := step.(type) {
	case Remove:
		e, is := s.Step.(Endpoint)
		return []string{e.Container}, is && e.Service == p.Name && e.Container != p.From.Container
	case Outage:
		balancer := p.Host
		if p.Path == VIP {
			balancer = p.From.Host
		}
		for _, b := range w.Backends(p.Name) {
			if !after.Linked(balancer, w.Container(b.Container).Host) {
				backends = append(backends, b.Container)
			}
		}
		return backends, s.Fault != Stopped && after.Linked(p.From.Host, balancer)
	}
	return nil, false
}
