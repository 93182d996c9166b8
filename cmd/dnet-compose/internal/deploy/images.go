package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

func (j *job) pullImages(ctx context.Context, h *host, a placement.Pull) error {
	flags := []string{"--policy=always"}
	if a.Optional {
		flags = append(flags, "--ignore-pull-failures")
	}
	if j.on("quiet-pull") {
		flags = append(flags, "--quiet")
	}
	err := j.compose(ctx, h, "pull", flags, a.Services)
	if err != nil && !a.Optional {
		return errors.Join(err, errors.New("no container was changed; if no registry has the image, build or load it on this host"))
	}
	return h.readImages(ctx, j.plan.Images(a.Services)...)
}

func (j *job) buildImages(ctx context.Context, h *host, a placement.Build) error {
	services := slices.DeleteFunc(slices.Clone(a.Services), func(name string) bool { return a.IfMissing && h.Images[j.plan.ImageOf(name)] != nil })
	if len(services) == 0 {
		return nil
	}
	var flags []string
	switch {
	case j.Verb == "build":
		flags = passOn(j.Flags, "with-dependencies")
	case j.on("quiet-build"):
		flags = []string{"--quiet"}
	}
	if err := j.compose(ctx, h, "build", flags, services); err != nil {
		return err
	}
	return h.readImages(ctx, j.plan.Images(services)...)
}

func (j *job) sendImage(ctx context.Context, from, to *host, a placement.SendImage) error {
	image := from.Images[a.Image]
	if image == nil {
		return cnm.E("", cnm.NotFound, errors.New("is missing on "+from.Name))
	}
	if image.Same(to.Images[a.Image]) {
		return nil
	}
	if a.ByDigest && j.pullByDigest(ctx, to, a.Image, image) {
		return nil
	}
	j.announce(a, "")
	if err := j.transfer(ctx, from, to, a.Image); err != nil {
		return err
	}
	if err := to.readImages(ctx, a.Image); err != nil || image.Same(to.Images[a.Image]) {
		return err
	}
	return errors.New("has changed on " + from.Name + " during the command; run it again")
}

// splitTag returns the repository and the tag of an image's name.
func splitTag(name string) (repository, tag string) {
	if i := strings.LastIndex(name, ":"); i > strings.LastIndex(name, "/") {
		return name[:i], name[i+1:]
	}
	return name, "latest"
}

// pullByDigest has a host pull an image from its registry, which sends only the missing layers. It reports whether that has worked.
// containerd's image store shows a digest even for a local build, so a failure is normal.
func (j *job) pullByDigest(ctx context.Context, h *host, name string, image *placement.Image) bool {
	repository, tag := splitTag(name)
	// Docker shows the names of its own registry without their prefix.
	short := strings.TrimPrefix(strings.TrimPrefix(repository, "docker.io/"), "library/")
	i := slices.IndexFunc(image.RepoDigests, func(digest string) bool { return strings.HasPrefix(digest, short+"@") })
	if i < 0 || slices.Contains(j.unpullable, name) {
		return false
	}
	digest := image.RepoDigests[i]
	j.Notef("%s: pull %s\n", h.Name, digest)
	call := dockerCall{args: []string{"pull", "--platform=linux/" + image.Architecture, "--", digest}}
	if j.showsProgress() {
		call.stdout = j.Stderr
	}
	err := j.programs.docker(ctx, h, call)
	if err == nil {
		err = h.do(ctx, http.MethodPost, imagePath(digest)+"/tag?"+url.Values{"repo": {repository}, "tag": {tag}}.Encode(), nil)
	}
	if err == nil && h.readImages(ctx, name) == nil && image.Same(h.Images[name]) {
		return true
	}
	if ctx.Err() == nil {
		j.Notef("%s: cannot pull %s, so it is copied between the hosts\n", h.Name, name)
	}
	j.unpullable = append(j.unpullable, name)
	return false
}

func (j *job) showsProgress() bool {
	return j.Stderr != nil && term.IsTerminal(int(j.Stderr.Fd())) && !j.on("quiet-pull") && !j.on("quiet")
}

// transfer streams an image from one Docker to another.
func (j *job) transfer(ctx context.Context, from, to *host, name string) error {
	repository, tag := splitTag(name) // without a tag, Docker would send all tags
	saved, err := from.request(ctx, http.MethodGet, "/images/get?names="+url.QueryEscape(repository+":"+tag), nil)
	if err != nil {
		return cnm.Wrap(from.Name, err)
	}
	defer saved.Body.Close() //nolint:errcheck // read only
	var archive io.Reader = saved.Body
	if j.showsProgress() {
		archive = &progress{Reader: archive, notef: j.Notef, size: max(from.Images[name].Size, 1)}
		defer j.Notef("\r\x1b[K")
	}
	loaded, err := to.request(ctx, http.MethodPost, "/images/load?quiet=1", archive)
	if err != nil {
		return err
	}
	defer loaded.Body.Close() //nolint:errcheck // read only
	for messages := json.NewDecoder(io.LimitReader(loaded.Body, maxAnswer)); ; {
		var message struct{ ErrorDetail struct{ Message string } }
		if err := messages.Decode(&message); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil || message.ErrorDetail.Message != "" {
			return explain(cmp.Or(err, errors.New("load")), message.ErrorDetail.Message)
		}
	}
}

// progress draws a bar while it is read. The size is an estimate.
type progress struct {
	io.Reader
	notef      func(string, ...any)
	size, done int64
	drawn      time.Time
}

// Read implements io.Reader.
func (p *progress) Read(text []byte) (int, error) {
	const width = 30
	n, err := p.Reader.Read(text)
	p.done += int64(n)
	if time.Since(p.drawn) > 100*time.Millisecond {
		filled := int(min(p.done*width/p.size, width-1))
		p.notef("\r[%s>%s] %d of about %d MB", strings.Repeat("=", filled), strings.Repeat(" ", width-1-filled), p.done/1e6, p.size/1e6)
		p.drawn = time.Now()
	}
	return n, err
}
