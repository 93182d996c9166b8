package images

import "slices"

// migrate drops the choices that release 0.10.0 has recorded for an image without all its blobs. They have the fingerprint of an
// image without layers and settings, which matches none. The newest container then decides the image.
func (r *Record) migrate() {
	blank := new(Image).Fingerprint()
	r.Choices = slices.DeleteFunc(r.Choices, func(c Choice) bool { return c.Image == blank })
}
