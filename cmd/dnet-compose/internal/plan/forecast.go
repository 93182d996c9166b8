package plan

// Outcome is what a step does to a container.
type Outcome string

// The outcomes, as a dry run prints them.
const (
	Kept      Outcome = "keep"
	Created   Outcome = "create"
	Started   Outcome = "start"
	Stopped   Outcome = "stop"
	Restarted Outcome = "restart"
	Recreated Outcome = "recreate"
	Removed   Outcome = "remove"
)

// Forecast forecasts what a step does to some of a service's containers. Compose makes the actual decision.
type Forecast struct {
	Service string
	Outcome Outcome
	// Uncertain is true if the outcome depends on an earlier action, such as a build or a pull.
	Uncertain bool
	Reason    string
	// Moves is true if the created container replaces one on another host. Dependents then treat it as recreated.
	Moves bool
}

// Stops reports whether the change may stop a container.
func (c Forecast) Stops() bool {
	return c.Outcome == Stopped || c.Outcome == Restarted || c.Outcome == Recreated || c.Outcome == Removed
}

func (c Forecast) describe() string {
	text := string(c.Outcome) + " " + c.Service
	if c.Uncertain {
		text = Uncertainly + text
	}
	if c.Reason != "" {
		text += ": " + c.Reason
	}

	return text
}
