package attach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// Paths holds the locations of an engine's namespace files and container files, none of which survive a reboot. No other
// engine uses these locations, so a file there that belongs to no sandbox can be deleted.
type Paths struct {
	// Namespaces is the directory of namespace files. Prefix is the file name prefix of those that this engine creates.
	Namespaces, Prefix string
	// Files is the directory that holds a subdirectory for each sandbox's hosts and resolv.conf files.
	Files string
	// NoNamespaces is true on a system without network namespaces, where a sandbox is only a record with files.
	NoNamespaces bool
}

// Namespace returns the path at which a sandbox's namespace is pinned.
func (p Paths) Namespace(sandboxID string) string {
	return filepath.Join(p.Namespaces, p.Prefix+sandboxID[:min(12, len(sandboxID))])
}

// Fill sets the path of the sandbox's namespace, and default paths for its hosts and resolv.conf files. It does nothing
// if the sandbox uses the host's namespace or a namespace that the caller provided. If a runtime manages the namespace,
// Fill sets only the namespace path, because that runtime also manages the files.
func (p Paths) Fill(sb *cnm.Sandbox) {
	if sb.Namespace.Kind == cnm.Given || sb.Namespace.Kind == cnm.HostNamespace {
		return
	}
	sb.Namespace.Path = p.Namespace(sb.ID)
	if sb.Namespace.Kind == cnm.Handover {
		return
	}
	directory := filepath.Join(p.Files, sb.ID)
	sb.HostsPath = cmp.Or(sb.HostsPath, filepath.Join(directory, "hosts"))
	sb.ResolvConfPath = cmp.Or(sb.ResolvConfPath, filepath.Join(directory, "resolv.conf"))
}

// DraftSandbox validates a requested sandbox and returns its record, with an ID and the paths of its namespace and
// files filled in.
func (f *Feature) DraftSandbox(ctx context.Context, draft cnm.Sandbox) (*cnm.Sandbox, error) {
	if strings.TrimSpace(draft.ContainerID) == "" {
		return nil, cnm.InvalidContainerIDError(draft.ContainerID)
	}
	if err := draft.Check(); err != nil {
		return nil, err
	}
	draft.Schema, draft.ID, draft.Created = cnm.SchemaVersion, core.NewID(), core.Now()
	f.paths.Fill(&draft)
	if kind := draft.Namespace.Kind; f.paths.NoNamespaces && (kind == cnm.Own || kind == cnm.Awaited) {
		draft.Namespace = cnm.Namespace{Kind: cnm.NoNamespace, Path: draft.ContainerID}
	}
	if err := ResolvePaths(&draft); err != nil {
		return nil, err
	}
	if draft.Namespace.Kind == cnm.Given {
		return &draft, f.identify(ctx, &draft.Namespace)
	}
	return &draft, nil
}

// ResolvePaths resolves the symbolic links in a sandbox's caller-specified hosts and resolv.conf paths. The paths are
// resolved only once, because the container may own the directories and could change the links later. The "known"
// parameter lists paths that are already resolved and must be skipped.
func ResolvePaths(sb *cnm.Sandbox, known ...string) error {
	for _, path := range []struct {
		at      *string
		resolve func(string) (string, error)
	}{
		{&sb.HostsPath, atomicfile.Resolve}, {&sb.ResolvConfPath, atomicfile.Resolve},
		{&sb.OriginHostsPath, atomicfile.ResolveLinked},
	} {
		if *path.at == "" || slices.Contains(known, filepath.Clean(*path.at)) {
			continue
		}
		var err error
		if *path.at, err = path.resolve(*path.at); err != nil {
			return err
		}
	}
	return nil
}

// identify records the identity of a caller-provided namespace. It refuses the host's own namespace, which would get
// the container's links and default route.
func (f *Feature) identify(ctx context.Context, n *cnm.Namespace) (err error) {
	namespaces := f.host.Namespaces()
	if n.Identity, err = namespaces.Identity(ctx, n.Path); core.IsNoNamespace(err) {
		return cnm.E("", cnm.Invalid, fmt.Errorf("namespace %q: does not exist, or is not a network namespace", n.Path))
	} else if err != nil {
		return err
	}
	own, err := namespaces.Identity(ctx, namespaces.HostPath())
	if err == nil && n.Identity == own {
		err = cnm.E("", cnm.Invalid, fmt.Errorf("namespace %q: is the host's own; the container needs one of its own", n.Path))
	}
	return err
}

// Sweep removes the namespaces that this engine created but that belong to no sandbox. The callback reports whether a
// namespace path belongs to one.
func (f *Feature) Sweep(ctx context.Context, known func(path string) bool, r *core.Repair) error {
	pinned, err := f.host.Namespaces().List(ctx, f.paths.Namespaces, f.paths.Prefix)
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range pinned {
		if !known(path) && r.Note("namespace without a record", "unpin "+path) {
			errs = append(errs, f.host.Namespaces().Delete(ctx, path))
		}
	}
	return errors.Join(slices.DeleteFunc(errs, func(err error) bool { return err == nil })...)
}
