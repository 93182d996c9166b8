package cnm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
)

const (
	// DockerAPISocket is the socket of the read-only Docker API, relative to the directory of run-time files.
	DockerAPISocket = "docker-api/docker.sock"
	// LargestListing is the maximum size of a listing's text in bytes, most of which is labels. It is limited because every
	// host of the cluster stores each listing.
	LargestListing = 16 << 10
	// MostExposed is the maximum number of exposed ports in a listing.
	MostExposed = 128
)

// Listing is the data that the read-only Docker API shows for a container. Only a host that serves that API creates listings
// and shares them with other hosts. A listing deliberately omits the container's environment, command and mounts.
type Listing struct {
	// ID, Name and Image are as in the container's runtime.
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Image   string    `json:"image,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Started time.Time `json:"started,omitzero"`
	// Labels holds all of the container's labels, unlike [Runtime.Labels]. FromImage says which of them come from its image.
	Labels    map[string]string `json:"labels,omitempty"`
	FromImage ImageLabels       `json:"fromImage,omitzero"`
	Exposed   []Port            `json:"exposed,omitempty"`
	// Networks holds the runtime's name for each network, by network ID.
	Networks map[string]string `json:"networks,omitempty"`
	// Checked is true if the runtime has a health check for the container.
	Checked bool `json:"checked,omitempty"`
	// Health and Stopping are copies of the fields of [Runtime]. They are empty in the listing that the sandbox's own record
	// holds.
	Health   string `json:"health,omitempty"`
	Stopping bool   `json:"stopping,omitempty"`
}

// listingOf returns the listing of an endpoint's container with its current state, or nil.
func listingOf(ep *Endpoint, sb *Sandbox) *Listing {
	if sb.Runtime.Listing == nil {
		return nil
	}
	out := *sb.Runtime.Listing
	out.Health, out.Stopping = sb.Runtime.Health, sb.Runtime.Stopping || ep.Stopping
	return &out
}

// Check validates a listing. It is called on the container's host, and again on each host that receives the listing.
func (l *Listing) Check() error {
	names := slices.AppendSeq([]string{l.ID, l.Name, l.Image}, maps.Values(l.Networks))
	text := strings.Join(names, "")
	size := len(text)
	for key, value := range l.Labels {
		size += len(key) + len(value)
	}
	switch {
	case CheckID(l.ID) != nil || l.Name == "" || strings.ContainsFunc(text, unicode.IsControl):
		return errors.New("its ID, or the name of the container, its image or a network, is invalid")
	case size > LargestListing:
		return fmt.Errorf("its labels and names take %d bytes, and the limit is %d", size, LargestListing)
	case len(l.Exposed) > MostExposed:
		return fmt.Errorf("it exposes more than %d ports", MostExposed)
	}
	return nil
}

// Equal reports whether all fields are equal. Either listing may be nil.
func (l *Listing) Equal(o *Listing) bool {
	if l == nil || o == nil {
		return l == o
	}
	sameRun := l.ID == o.ID && l.Name == o.Name && l.Image == o.Image && l.Created.Equal(o.Created) && l.Started.Equal(o.Started)
	sameState := l.Checked == o.Checked && l.Health == o.Health && l.Stopping == o.Stopping
	sameImage := l.FromImage.Known == o.FromImage.Known && l.FromImage.Distrusted == o.FromImage.Distrusted && slices.Equal(l.FromImage.Keys, o.FromImage.Keys)
	return sameRun && sameState && sameImage && maps.Equal(l.Labels, o.Labels) && slices.Equal(l.Exposed, o.Exposed) && maps.Equal(l.Networks, o.Networks)
}
