package netstate

import "slices"

// deleteRestricted deletes the unwanted bridge ports that have policies, an Isolate rule or the source check. These ports
// must be deleted before their firewall rules are removed. Otherwise their containers would briefly be open to every
// source, or could send from any address.
func (d *differ) deleteRestricted() {
	restricted := make(map[string]bool)
	for _, key := range d.from.intents.keys {
		switch key.intent.Kind {
		case Restrict, Egress, Isolate, Bound:
			restricted[key.intent.Link] = true
		}
	}
	d.deletes = slices.DeleteFunc(d.deletes, func(row owned[Link]) bool {
		first := row.namespace == "" && restricted[row.object.Name]
		if first {
			d.emit(row.change(Delete))
		}
		return first
	})
}

// changeIntents emits all firewall changes consecutively, so that a backend can apply them atomically.
func (d *differ) changeIntents() {
	for _, key := range d.from.intents.keys {
		namesPeer := (key.intent.Kind == Permit && key.intent.Source.IsValid()) || (key.intent.Kind == Reach && key.intent.Target.IsValid())
		elsewhere := key.intent.Kind == Admit || key.intent.Kind == Settled || namesPeer
		kept := elsewhere && d.to.keeps[key.owner]
		if _, wanted := d.to.intents.get(key); !wanted && key.owner != "" && !kept {
			d.emit(d.from.intents.rows[key].change(Remove))
		}
	}
	for _, key := range d.to.intents.keys {
		if _, ok := d.from.intents.get(key); !ok {
			d.emit(d.to.intents.rows[key].change(Add))
		}
	}
}
