package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"

	"github.com/docker/libnetwork/httpapi"
)

// RepairOptions configures Client.Repair.
type RepairOptions struct {
	// DryRun reports the differences without changing anything.
	DryRun bool
	// Sandbox, if set, limits the repair to one sandbox and its networks. It is a sandbox ID, an ID prefix, or a
	// container ID.
	Sandbox string
	// Controller, if set, is the ID of another controller (an engine instance) whose records are lost. The repair then
	// deletes everything that this other controller left on the daemon's host, which disconnects its containers.
	Controller string
	// Progress, if not nil, is called during the repair, on the goroutine that called Repair.
	Progress func(httpapi.RepairProgress)
}

// Repair reconciles the kernel state with the daemon's records. The report lists the differences, and anything that
// could not be repaired.
func (c *Client) Repair(ctx context.Context, options RepairOptions) (httpapi.RepairReport, error) {
	r := post(nil, "repair")
	if options.DryRun {
		r = r.where("dry-run", "true")
	}
	r = r.where("sandbox", options.Sandbox)
	r = r.where("controller", options.Controller)
	r.accept = "application/x-ndjson"
	answer, err := c.send(ctx, r)
	if err != nil {
		return httpapi.RepairReport{}, err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	decoder := json.NewDecoder(answer.Body)
	if kind, _, _ := mime.ParseMediaType(answer.Header.Get("Content-Type")); kind == jsonType {
		var report httpapi.RepairReport
		if err := decoder.Decode(&report); err != nil {
			return report, c.malformedResponse(ctx, r, err)
		}
		return report, nil
	}
	for {
		var line httpapi.RepairProgress
		err := decoder.Decode(&line)
		switch {
		case errors.Is(err, io.EOF):
			return httpapi.RepairReport{}, c.malformedResponse(ctx, r, io.ErrUnexpectedEOF)
		case err != nil:
			return httpapi.RepairReport{}, c.malformedResponse(ctx, r, err)
		case line.Error != nil:
			return httpapi.RepairReport{}, line.Error
		case line.Report != nil:
			return *line.Report, nil
		case options.Progress != nil:
			options.Progress(line)
		}
	}
}
