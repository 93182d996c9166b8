package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestRecordedLogins(t *testing.T) {
	record := versions.NewRecord()
	record.Outline = &versions.Outline{Project: "shop", Hosts: "localhost web\ndeploy@second:2222 db\n"}
	part, err := json.Marshal(record)

	store := &mounted.Store{State: t.TempDir()}
	err = errors.Join(err, store.WriteBlob("shop", versions.PartBlob, part), store.WriteBlob("damaged", versions.PartBlob, []byte("{")))
	if err != nil {
		t.Fatal(err)
	}

	if logins, err := listRecordedLogins(store); err != nil || fmt.Sprint(logins) != "[deploy@second:2222]" {
		t.Errorf("got %v, %v; want the other host's login", logins, err)
	}
}
