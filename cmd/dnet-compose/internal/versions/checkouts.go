package versions

import (
	"maps"
	"slices"
)

// This file tells whether a checkout is about to undo what another checkout has deployed.

// maxWitnesses bounds History.Witnesses.
const maxWitnesses = 16

// Source says where the last successful deployment has come from.
type Source struct {
	// Commit is empty if the checkout had none.
	Commit   string `json:"commit,omitempty"`
	Checkout string `json:"checkout"`
}

// Image returns the name of a service's image, as the Compose file gives it.
func (d Definition) Image() string { return decodeKey[string](d, "image") }

func (d Definition) environment() map[string]string {
	return decodeKey[map[string]string](d, "environment")
}

// ListChangedVariables returns the names of the variables that have another value in next, or that next lacks.
func (d Definition) ListChangedVariables(next Definition) []string {
	changed := d.environment()
	nextValues := next.environment()

	maps.DeleteFunc(changed, func(name, value string) bool {
		nextValue, isSet := nextValues[name]
		return isSet && nextValue == value
	})

	return slices.Sorted(maps.Keys(changed))
}

// witness returns the entry of History.Witnesses which says that a checkout has had the variables of a definition.
func (r *Record) witness(checkout string, d Definition) string {
	return r.sum(encode(checkout), encode(d.environment()), encode(d.Image()))
}

// AddWitness notes that a checkout has set out to deploy a definition of a service.
func (r *Record) AddWitness(service, checkout string, d Definition) {
	history := r.Of(service)
	added := r.witness(checkout, d)

	others := slices.DeleteFunc(history.Witnesses, func(entry string) bool { return entry == added })
	history.Witnesses = append(others[max(0, len(others)+1-maxWitnesses):], added)
}

// FindUnseen returns the deployed definition of a service if a checkout has never had its variables. It returns nil if
// the checkout has had them, or if no host that has answered stores them.
func (r *Record) FindUnseen(service, checkout string) Definition {
	history := r.Of(service)
	if history.Current == nil || slices.Contains(history.Witnesses, r.witness(checkout, history.Current.Definition)) {
		return nil
	}

	return history.Current.Definition
}
