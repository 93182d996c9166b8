package images

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
)

// Stream names a connection between two hosts of the cluster, at one of its ends.
type Stream struct {
	// Host is the ID of the host at the other end. Both ends use the same Ticket.
	Host, Ticket string
}

// Target is a host to which an image is pushed.
type Target struct {
	Stream
	Selection Selection
}

// Loaded is the result of loading an archive from a Stream.
type Loaded struct {
	// ID is the one that the host has given the image. If the load has failed, it is empty, and Failure says why.
	ID, Failure string
	Bytes       int64
}

// Peer lets a host exchange archives with other hosts, without passing them through this machine.
type Peer struct {
	// HostID is the host's ID in the cluster.
	HostID string
	// Push runs [Docker.Push] on the host.
	Push func(ctx context.Context, id string, targets []Target, progress func(bytes int64)) error
	// Load runs [Docker.LoadFrom] on the host. An error means that it has got no connection.
	Load func(ctx context.Context, from Stream) (Loaded, error)
}

// Push sends an image to the targets, which must call LoadFrom. It runs on the image's own host. It leaves out a target to
// which open does not connect, or which stops reading, because that one reports its own failure.
func (d Docker) Push(
	ctx context.Context, id string, targets []Target, open func(context.Context, Stream) (io.ReadWriteCloser, error), progress func(bytes int64),
) error {
	var opening sync.WaitGroup
	conns := make([]io.ReadWriteCloser, len(targets))
	for i, target := range targets {
		opening.Go(func() { conns[i], _ = open(ctx, target.Stream) })
	}
	opening.Wait()

	var outputs []*Output
	for i, conn := range conns {
		if conn != nil {
			defer conn.Close() //nolint:errcheck // the receiver notices an incomplete archive
			outputs = append(outputs, &Output{Selection: targets[i].Selection, Writer: conn})
		}
	}
	if len(outputs) == 0 {
		return nil
	}

	if err := d.writeOutputs(ctx, id, outputs, progress); !errors.Is(err, errNoOutput) {
		return err
	}
	return nil
}

// LoadFrom loads the archive that another host pushes. It runs on the receiving host.
func (d Docker) LoadFrom(ctx context.Context, archive io.Reader) Loaded {
	counted := &countingReader{reader: archive}

	id, err := d.loadArchive(ctx, counted)
	if err != nil {
		return Loaded{Failure: err.Error(), Bytes: counted.bytes.Load()}
	}

	return Loaded{ID: id, Bytes: counted.bytes.Load()}
}

// sendDirectly has t.From push the image to the receivers. It returns those that have got no connection, or no complete export.
func (t Transfer) sendDirectly(ctx context.Context, receivers []*Receiver, layerFiles []string) (unserved []*Receiver) {
	loadCtx, abandonLoads := context.WithCancel(ctx)
	defer abandonLoads()

	var loads sync.WaitGroup
	var targets []Target
	results := make([]Loaded, len(receivers))
	for i, r := range receivers {
		ticket := rand.Text()
		targets = append(targets, Target{Stream{r.Docker.Peer.HostID, ticket}, r.selectFiles(layerFiles)})
		loads.Go(func() { results[i], r.Detour = r.Docker.Peer.Load(loadCtx, Stream{t.From.Peer.HostID, ticket}) })
	}

	pushErr := t.From.Peer.Push(ctx, t.Image.ID, targets, t.Progress)
	if pushErr != nil {
		abandonLoads()
	}
	loads.Wait()

	for i, r := range receivers {
		r.Bytes += results[i].Bytes
		switch r.Detour = cmp.Or(pushErr, r.Detour); {
		case r.Detour != nil:
			unserved = append(unserved, r)
		case results[i].ID == "":
			r.Loaded, r.Err = nil, errors.New(results[i].Failure)
		default:
			r.Loaded, r.Err = t.verify(ctx, r.Docker, results[i].ID)
		}
	}

	return unserved
}
