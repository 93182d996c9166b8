package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// projects implements command.Projects.
type projects struct{}

// ReadLogins implements command.Projects.
func (projects) ReadLogins(_ context.Context, path string) ([]sshlogin.Target, error) {
	text, err := inputfile.Read(path, nil, inputfile.MaxSize)
	if err != nil {
		return nil, err
	}

	logins, err := project.ListRemoteLogins(string(text))
	return logins, cnm.Wrap("read the hosts of "+filepath.Base(path), err)
}

// ListDeployedLogins implements command.Projects.
func (projects) ListDeployedLogins(context.Context) ([]sshlogin.Target, error) {
	return listRecordedLogins(mounted.NewStore())
}

// listRecordedLogins returns the logins in a store's records. It skips a damaged record, which dnet compose reports.
func listRecordedLogins(store *mounted.Store) ([]sshlogin.Target, error) {
	parts, err := store.ReadBlobs(versions.PartBlob)

	var logins []sshlogin.Target
	for _, part := range parts {
		if record, err := versions.Parse(part); err == nil && record.Outline != nil {
			found, _ := project.ListRemoteLogins(record.Outline.Hosts)
			logins = append(logins, found...)
		}
	}
	return logins, err
}

// printLogins answers command.LoginsFlag with its operands, and returns the exit code.
func printLogins(ctx context.Context, paths []string) int {
	var answer command.LoginsAnswer
	var err error
	if len(paths) > 0 {
		answer.Logins, err = projects{}.ReadLogins(ctx, paths[0])
	} else {
		answer.Logins, err = projects{}.ListDeployedLogins(ctx)
	}
	if err != nil {
		answer.Error = &httpapi.Error{Message: err.Error(), Kind: cnm.KindOf(err)}
	}

	if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
		fmt.Fprintln(os.Stderr, "dnet-compose:", err)
		return 1
	}
	return 0
}
