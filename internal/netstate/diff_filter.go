package netstate

import "slices"

// deleteRestricted deletes the bridge ports that have policies or an Isolate, and go away. It comes before the change of the firewall, which would
// leave their containers open to every source until then.
func (d *differ) deleteRestricted() {
	restricted := make(map[string]bool)
	for _, key := range d.from.intents.keys {
		if key.intent.Kind == Restrict || key.intent.Kind == Egress || key.intent.Kind == Isolate {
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

// changeIntents lists the changes of the packet filter side by side: a back end makes
// them at once.
func (d *differ) changeIntents() {
	for _, key := range d.from.intents.keys {
		elsewhere := key.intent.Kind == Admit || key.intent.Kind == Permit && key.intent.Source.IsValid() || key.intent.Kind == Reach && key.intent.Target.IsValid()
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
