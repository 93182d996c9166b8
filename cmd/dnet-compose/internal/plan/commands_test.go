package plan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// Users paste these commands, so each must choose the copy of the data that its message promises.
func TestSuggestedCommandKeepsTheChosenData(t *testing.T) {
	const up = "dnet compose up "

	moving := Request{MoveData: []string{"db"}}
	projecttest.Prints(t, "the old host's copy", moving.CommandToKeep("h1", "db"), up+"--move-data db=h1")
	projecttest.Prints(t, "the new host's copy", moving.CommandToKeep("", "db"), up+"--leave-data db")

	named := Request{Named: []string{"web"}, MoveFrom: map[string]string{"db": "h1"}}
	projecttest.Prints(t, "a dependency's move", named.UpCommand("--move-data", "db"), up+"--move-data db=h1 web db")
	projecttest.Prints(t, "a dependency without its data", named.UpCommand("--leave-data", "db"), up+"--leave-data db web")

	taking := Request{TakeOver: "old"}
	projecttest.Prints(t, "a take-over", taking.UpCommand("--without", "h2"), up+"--without h2 --take-over old")
	projecttest.Prints(t, "another take-over", taking.UpCommand("--take-over", "older"), up+"--take-over older")
}

func TestOtherServicesStartAfterTheRestore(t *testing.T) {
	const restore = "restore your backup with the service's own tool, as in: dnet compose exec -T db TOOL <BACKUP"

	steps := Request{Services: []string{"db", "migrate"}}.ListRestoreSteps([]string{"db"}, nil)
	projecttest.Prints(t, "the steps", Numbered(steps), "1. dnet compose up --leave-data db db\n2. "+restore+"\n3. dnet compose up")

	steps = Request{Services: []string{"db"}}.ListRestoreSteps([]string{"db"}, nil)
	projecttest.Prints(t, "the steps for db alone", Numbered(steps), "1. dnet compose up --leave-data db\n2. "+restore)
}
