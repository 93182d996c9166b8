package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// dataMove is the state of one action MoveData or CheckMove.
type dataMove struct {
	*Executor
	action   plan.MoveData
	from, to *fleet.Host

	// copies has the data that the new host lacks.
	copies []dataCopy
	// createdVolumes names the volumes that the move has created, which are empty until it commits.
	createdVolumes []string
}

// dataCopy is a volume or a path with its place on the new host.
type dataCopy struct {
	data   plan.Data
	target datamove.Target
	// replaces is true if the new host has a copy there, which is set aside.
	replaces bool
}

// These say whether the checksum datamove.Info.Listing covers the contents of the files, which are slow to read.
const (
	metadataOnly = false
	withContents = true
)

func (e *Executor) newDataMove(action plan.MoveData) *dataMove {
	return &dataMove{Executor: e, action: action, from: e.Fleet.FindHost(action.From), to: e.Fleet.FindHost(action.To)}
}

// moveData stops services and copies their data to their new host. If the stop or the copy fails, they run on their old
// host again. If the final commit fails they stay stopped, so that the copy stays current, and the next command can
// finish the move.
func (e *Executor) moveData(ctx context.Context, action plan.MoveData) error {
	m := e.newDataMove(action)
	e.announce(action)
	e.markChanged(m.from, action.Services...)

	oldContainers := m.from.ContainersOf(e.Project, action.Services...)
	if err := m.stopContainers(ctx, oldContainers); err != nil {
		return errors.Join(err, m.giveUp(ctx, oldContainers))
	}
	if err := e.checkNothingSaved(ctx, m.from, action.Left); err != nil {
		return errors.Join(err, m.giveUp(ctx, oldContainers))
	}

	// Unlike ctx, signals.stop ends at the first signal. The copy can take hours, and can be given up without harm.
	if err := m.copyAll(e.Signals.Stop); err != nil {
		return errors.Join(err, m.giveUp(ctx, oldContainers))
	}

	// From here on, the old containers must not run again.
	if err := m.from.Gate.EndGuard(ctx); err != nil {
		return errors.Join(err, m.giveUp(ctx, oldContainers))
	}

	e.markChanged(m.to)
	if err := m.commit(ctx); err != nil {
		return fmt.Errorf("%s: %w\nto finish the move, run the command again", m.to.Name, err)
	}

	return nil
}

// planCopies fills m.copies with the volumes and paths that the new host lacks. It fails if a target path has data
// that may be live or is a mount point, or if the disk is too full.
func (m *dataMove) planCopies(ctx context.Context) error {
	needed := map[uint64]int64{} // bytes, by file system

	for _, data := range m.action.Data {
		path, err := m.locateTarget(ctx, data)
		if err != nil {
			return cnm.Wrap(m.to.Name, err)
		}

		original, atTarget, err := m.describeSourceAndTarget(ctx, data, path, metadataOnly)
		if err != nil {
			return err
		}

		planned := dataCopy{data: data, target: datamove.Target{Path: path, Original: original}, replaces: !atTarget.IsVacant}
		if planned.replaces {
			isCopy, err := m.isCopy(ctx, planned, atTarget)
			if err != nil {
				return err
			}
			if isCopy {
				continue
			}
			if err := m.checkIsReplaceable(planned, atTarget); err != nil {
				return err
			}
		}

		if atTarget.IsMountPoint {
			return fmt.Errorf("%s: %s is a mount point, which a copy cannot replace; mount that file system one level higher", m.to.Name, data)
		}

		needed[atTarget.Device] += original.Bytes
		if needed[atTarget.Device] > atTarget.Free {
			return fmt.Errorf("%s has no room for %s: the move needs %.1f MB there, and %.1f MB are free",
				m.to.Name, data, float64(needed[atTarget.Device])/1e6, float64(atTarget.Free)/1e6)
		}

		m.copies = append(m.copies, planned)
	}

	return nil
}

// locateTarget returns the path that some data has on the new host, or will have once its volume exists.
func (m *dataMove) locateTarget(ctx context.Context, data plan.Data) (string, error) {
	if data.Volume == nil {
		return data.Path, nil
	}

	if existing := m.findTargetVolume(data); existing != nil {
		if existing.Driver != "local" || len(existing.Options) > 0 {
			return "", fmt.Errorf("%s exists there, and is not a plain local volume", data)
		}
		return existing.Mountpoint, nil
	}

	info, err := fleet.Get[struct{ DockerRootDir string }](ctx, m.to, "/info")

	return filepath.Join(info.DockerRootDir, "volumes", filepath.Base(data.Volume.Name), "_data"), err
}

func (m *dataMove) findTargetVolume(data plan.Data) *survey.Volume {
	for i, volume := range m.to.Volumes {
		if volume.Name == data.Volume.Name {
			return &m.to.Volumes[i]
		}
	}

	return nil
}

// describeSourceAndTarget describes, in parallel, the data on the old host and the path target on the new host.
// contents is metadataOnly or withContents.
func (m *dataMove) describeSourceAndTarget(
	ctx context.Context, data plan.Data, target string, contents bool,
) (original, atTarget datamove.Info, _ error) {
	err := fanout.Run(
		func() (err error) {
			original, err = m.from.DescribeData(ctx, datamove.Query{Path: data.Source(), Contents: contents})
			return err
		},
		func() (err error) {
			atTarget, err = m.to.DescribeData(ctx, datamove.Query{Path: target, Contents: contents})
			return err
		},
	)

	return original, atTarget, err
}

// isCopy reports whether the data that the new host has already is equal to the original, as after an interrupted move.
// It reads all of the data only if the lists of files are equal.
func (m *dataMove) isCopy(ctx context.Context, planned dataCopy, atTarget datamove.Info) (bool, error) {
	if planned.target.Original.Listing != atTarget.Listing {
		return false, nil
	}

	original, atTarget, err := m.describeSourceAndTarget(ctx, planned.data, planned.target.Path, withContents)

	return original.Listing == atTarget.Listing, err
}

// copyAll copies the data into temporary places on the new host, and makes sure that the originals have not changed.
func (m *dataMove) copyAll(ctx context.Context) error {
	if err := m.planCopies(ctx); err != nil {
		return err
	}

	if err := m.recordBeginning(ctx); err != nil {
		return err
	}

	for _, planned := range m.copies {
		if err := m.createVolume(ctx, planned.data); err != nil {
			return cnm.Wrap(m.to.Name, err)
		}
		if err := m.sendCopy(ctx, planned); err != nil {
			// If ctx has ended, report why, instead of the error that this has caused.
			return fmt.Errorf("copy %s: %w", planned.data, cmp.Or(context.Cause(ctx), err))
		}
	}

	for _, planned := range m.copies {
		now, err := m.from.DescribeData(ctx, datamove.Query{Path: planned.data.Source()})
		if err != nil {
			return err
		}
		if now.Stamp != planned.target.Original.Stamp { // the stamp changes when any file is written
			return fmt.Errorf("%s: %s was written during the copy", m.from.Name, planned.data)
		}
	}

	return m.checkStillStopped(ctx)
}

// createVolume creates a missing volume with the original's labels, by which Compose knows it as the project's.
func (m *dataMove) createVolume(ctx context.Context, data plan.Data) error {
	if data.Volume == nil || m.findTargetVolume(data) != nil { // a bind mount has no volume
		return nil
	}

	m.createdVolumes = append(m.createdVolumes, data.Volume.Name)

	return fleet.Post(ctx, m.to, "/volumes/create", survey.Volume{Name: data.Volume.Name, Driver: "local", Labels: data.Volume.Labels})
}

// sendCopy streams one volume or path from the old host to a temporary location on the new host, and prints its size
// and duration.
func (m *dataMove) sendCopy(ctx context.Context, planned dataCopy) error {
	began := time.Now()
	sent := &byteCounter{}
	stopProgress := func() {}
	if m.Images.ShowsProgress() {
		stopProgress = m.ShowProgress(func() string {
			return fmt.Sprintf("%s has received %s of about %s of %s", m.to.Name,
				console.FormatSize(sent.Load()), console.FormatSize(planned.target.Original.Bytes), planned.data)
		})
	}

	err := fanout.Pipe(
		func(archive io.Writer) error {
			counted := io.MultiWriter(archive, sent)
			return cnm.Wrap(m.from.Name, m.from.Link.Agent.ExportData(ctx, planned.data.Source(), counted))
		},
		func(archive io.Reader) error {
			return cnm.Wrap(m.to.Name, m.to.Link.Agent.ImportData(ctx, planned.target, archive))
		},
	)
	stopProgress()
	if err != nil {
		return err
	}

	m.Notef("%s: received %s: %.1f MB in %.1f s\n",
		m.to.Name, planned.data, float64(sent.Load())/1e6, time.Since(began).Seconds())

	return nil
}

// byteCounter counts the bytes that are written to it.
type byteCounter struct{ atomic.Int64 }

// Write implements io.Writer.
func (c *byteCounter) Write(text []byte) (int, error) {
	c.Add(int64(len(text)))

	return len(text), nil
}

// commit moves the finished copies to their final paths. It then creates placeholder containers that mount the
// anonymous volumes, because Compose only takes such volumes over from a container that it replaces. Last, it
// records that the copies are the live ones.
func (m *dataMove) commit(ctx context.Context) error {
	if err := m.removeLeftovers(ctx); err != nil {
		return err
	}

	for _, planned := range m.copies {
		if err := m.setAside(ctx, planned); err != nil {
			return err
		}
		if err := m.to.Link.Agent.CommitData(ctx, planned.target.Path); err != nil {
			return err
		}
	}

	for _, placeholder := range m.action.Placeholders {
		if err := createPlaceholder(ctx, m.to, placeholder); err != nil {
			return err
		}
	}

	if err := m.to.RefreshContainers(ctx); err != nil {
		return err
	}

	return m.recordCompletion(ctx)
}

// giveUp starts the old containers again, and removes the unfinished copies. It always returns an error for the user,
// which says either that the services stay on their old host, or why they could not be started.
func (m *dataMove) giveUp(ctx context.Context, oldContainers []survey.Container) error {
	outcome := m.resumeContainers(ctx, oldContainers)
	if outcome == nil {
		outcome = fmt.Errorf("%s stays on %s, with its data", strings.Join(m.action.Services, ", "), m.from.Name)
	}

	// The new host may be the cause of the failure. The next attempt cleans up what this one cannot.
	ctx, cancel := fleet.WithRequestTimeout(ctx)
	defer cancel()

	for _, planned := range m.copies {
		_ = m.to.Link.Agent.DiscardData(ctx, planned.target.Path)
	}
	for _, name := range m.createdVolumes {
		_ = m.to.Do(ctx, http.MethodDelete, "/volumes/"+url.PathEscape(name), nil)
	}

	return outcome
}

// checkMove checks, before any container stops, that a move's data can be copied. It announces a large copy that would
// pass through a machine outside the cluster.
func (e *Executor) checkMove(ctx context.Context, action plan.CheckMove) error {
	m := e.newDataMove(action.Move)
	if err := m.planCopies(ctx); err != nil {
		return err
	}

	var size int64
	for _, planned := range m.copies {
		size += planned.target.Original.Bytes
	}
	if size >= fleet.LargeTransfer {
		e.Notef("%s of data from %s pass through this machine while their service is stopped, so it needs a fast connection\n",
			console.FormatSize(size), m.from.Name)
	}

	return nil
}
