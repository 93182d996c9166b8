package images

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Record is what a host remembers about the images of one project.
type Record struct {
	Choices    []Choice         `json:",omitempty"`
	Deployed   []DeployedImages `json:"Releases,omitempty"`
	Deliveries []Delivery       `json:",omitempty"`
}

// Use is a place in the Compose file that names an image.
type Use struct {
	Service string
	// Mount is the target of a mount of the type "image". It is empty for the service's own image, and for the image of
	// a hook it is no path; see HookUse.
	Mount string `json:",omitempty"`
}

// hookPrefix begins the Mount of a hook's image.
const hookPrefix = "pre_start "

// HookUse returns the Use of the image of one of a service's pre_start hooks.
func HookUse(service string, index int) Use {
	return Use{Service: service, Mount: hookPrefix + strconv.Itoa(index)}
}

// IsHook reports whether a hook runs the image.
func (u Use) IsHook() bool { return strings.HasPrefix(u.Mount, hookPrefix) }

// Version describes an image independently of any host, even after all hosts have lost it.
type Version struct {
	Image Fingerprint
	// Digest is the REPOSITORY@DIGEST by which a registry may have it.
	Digest string `json:",omitempty"`
	// Pulled is true if it may be from a registry, and HasVolumes if it declares a VOLUME.
	Pulled, HasVolumes bool `json:",omitempty"`
	// Built is true if a host's Docker has said that it has built the image; see Image.IsBuilt.
	Built bool `json:",omitempty"`
}

// AsBuilt returns the description of the image, given that no registry has it.
func (v Version) AsBuilt() Version {
	return Version{Image: v.Image, HasVolumes: v.HasVolumes, Built: true}
}

// Version returns the host-independent description of the image. name selects the repository of its digest.
func (i *Image) Version(name string) Version {
	version := Version{
		Image:      i.Fingerprint(),
		Digest:     i.DigestIn(name),
		Pulled:     i.MayBePulled(),
		HasVolumes: len(i.Config.Volumes) > 0,
	}
	if i.IsBuilt() {
		return version.AsBuilt()
	}

	return version
}

// Choice says which image a name stands for. The hosts of a service store it, and so does the host of the command.
type Choice struct {
	Use
	Version
	// Name is normalized.
	Name, Architecture string
	// Time orders the choices of different hosts. A choice is later than all that were known when it was made.
	Time time.Time
	// Placed is true if the service was placed on this host.
	Placed bool `json:",omitempty"`
	// ID is that of the image on this host, if the host had it.
	ID string `json:",omitempty"`
	// Tagged is the image that this host had under the name. If it has another now, the tag has been moved.
	Tagged Fingerprint `json:",omitempty"`
	// Outdated has the IDs of the service's containers that were still to be replaced when the choice was recorded.
	Outdated []string `json:",omitempty"`
}

// DeployedImages has the last two images that were deployed successfully.
type DeployedImages struct {
	Use
	Current, Previous Fingerprint
}

// Delivery is an image, or a tag, that dnet has put on the host.
type Delivery struct {
	// Name is normalized.
	ID, Name string
	Image    Fingerprint
	// OwnsImage is true if dnet has sent or built the image. OwnsTag is true if it has brought the tag from another host.
	OwnsImage, OwnsTag bool `json:",omitempty"`
	// Deployed is true once a command has set out to start containers from it.
	Deployed bool `json:",omitempty"`
}

// SetChoice adds a choice, or replaces the earlier one for the same service, mount and architecture.
func (r *Record) SetChoice(choice Choice) {
	for i, old := range r.Choices {
		if old.Use == choice.Use && old.Architecture == choice.Architecture {
			r.Choices[i] = choice
			return
		}
	}

	r.Choices = append(r.Choices, choice)
}

// SetDeployed records the image that a service, or an image mount, was deployed with. If that differs from the current
// image, the current one becomes the previous one.
func (r *Record) SetDeployed(use Use, image Fingerprint) {
	i := slices.IndexFunc(r.Deployed, func(deployed DeployedImages) bool { return deployed.Use == use })
	if i < 0 {
		r.Deployed = append(r.Deployed, DeployedImages{Use: use, Current: image})
		return
	}

	if current := r.Deployed[i].Current; current != image {
		r.Deployed[i] = DeployedImages{Use: use, Current: image, Previous: current}
	}
}

// AddDelivery adds a delivery, unless the image has been delivered under that name before.
func (r *Record) AddDelivery(delivery Delivery) {
	isKnown := slices.ContainsFunc(r.Deliveries, func(old Delivery) bool {
		return old.ID == delivery.ID && old.Name == delivery.Name
	})
	if !isKnown {
		r.Deliveries = append(r.Deliveries, delivery)
	}
}

// MarkDeployed sets Delivery.Deployed for an image under a normalized name.
func (r *Record) MarkDeployed(name string, image Fingerprint) {
	for i, delivery := range r.Deliveries {
		if delivery.Name == name && delivery.Image == image {
			r.Deliveries[i].Deployed = true
		}
	}
}

// Superseded returns the deliveries whose image no service needs any more: the image is neither chosen for a service,
// nor one of the last two that were deployed.
func (r *Record) Superseded() []Delivery {
	needed := map[Fingerprint]bool{}
	for _, choice := range r.Choices {
		needed[choice.Image] = true
	}
	for _, deployed := range r.Deployed {
		needed[deployed.Current] = true
		needed[deployed.Previous] = true
	}

	var superseded []Delivery
	for _, delivery := range r.Deliveries {
		if !needed[delivery.Image] {
			superseded = append(superseded, delivery)
		}
	}

	return superseded
}

// NeededIn returns the chosen, current and previous images of the services that use a repository.
func (r *Record) NeededIn(repository string) []Fingerprint {
	var needed []Fingerprint
	for _, choice := range r.Choices {
		if Repository(choice.Name) != repository {
			continue
		}

		needed = append(needed, choice.Image)
		for _, deployed := range r.Deployed {
			if deployed.Use == choice.Use {
				needed = append(needed, deployed.Current, deployed.Previous)
			}
		}
	}
	slices.Sort(needed)

	return slices.Compact(needed)
}
