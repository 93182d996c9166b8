package dataplan

import "testing"

func TestNewSeparateCopyIsRefused(t *testing.T) {
	const (
		replicas = "refused:...and each of a, b would have a separate copy...service db: own-data=/data"
		reader   = `refused: service "db" writes to volume data on b, so the containers of view on a do not see its files`
		task     = "refused:...the containers of backup on a do not see"

		onA, onB   = "a live db data; a runs db data", "b live db data; b runs db data"
		pathReader = `{db: {image: x, volumes: ["./data:/data"]}, view: {image: x, volumes: ["./data:/data:ro"]}}`
		twoMounts  = `{db: {image: x, volumes: ["data:/data", "./logs:/logs", "./conf:/conf:ro"]}}`
		pathOnB    = "b live db /srv/app/data; b has /srv/app/data"
	)

	runChecks(t, []checkCase{
		{"the first up", scene{"", "a db;b db", ""}, "", replicas},
		{"a second host", scene{"", "a db;b db", onA}, "", replicas},
		{"after down", scene{"", "a db;b db", "a live db data; a has data"}, "", replicas},
		{"a leftover volume", scene{"", "a db;b db", "a live db data; a has data; b has data"}, "", replicas},
		{"a leftover volume without a record", scene{"", "a db;b db", "a runs db data; b has data"}, "", replicas},
		{"--leave-data", scene{"", "a db;b db", onA}, "leave", replicas},
		{"create", scene{"", "a db;b db", onA}, "create", replicas},
		{"the other host is left out", scene{"", "a db;c db", ""}, "", "refused:...each of a, c"},
		{"a directory", scene{withPath, "a db;b db", "a has /srv/app/data; b has /srv/app/data"}, "", replicas},
		{"a reader", scene{withReader, "a;b db", ""}, "", reader},
		{"only the reader starts", scene{withReader, "a;b db", onB}, "up view", reader},
		{"a reader of a directory", scene{pathReader, "a db;b view", "a live db /srv/app/data; a runs db /srv/app/data; b has /srv/app/data"}, "up view", "refused:...view on b"},
		{"a writer moves away from its reader", scene{withReader, "a view;b db", onA + "; a runs view data:ro"}, "move", reader},
		{"a placed task", scene{withBackup, "a backup;b db", ""}, "", task},
		{"a task with a container", scene{withBackup, "a;b db", "a runs backup"}, "", task},
		{"a reader beside named replicas", scene{withReader, "a view;b db;c db;service db: named", ""}, "", "refused:...view on a"},

		{"own-data", scene{"", "a db;b db" + ownData, onA}, "", ""},
		{"own-data of another mount", scene{twoMounts, "a db;b db" + ownData, ""}, "", "refused:...service db: own-data=/logs"},
		{"one refusal for two mounts", scene{twoMounts, "a db;b db", ""}, "", "refused:...service db: own-data=/data own-data=/logs"},
		{"own-data without a path", scene{twoMounts, "a db;b db;service db: dnsrr own-data", ""}, "", "refused:...service db: dnsrr own-data=/data own-data=/logs"},
		{"own-data of the reader", scene{withReader, "a;b db;service view: own-data=/data", ""}, "", ""},
		{"named", scene{withReader, "a db view;b db;service db: named", ""}, "", ""},
		{"a task follows the data", scene{withBackup, "a;b db", ""}, "", ""},
		{"NFS", scene{`{db: {image: x, volumes: ["nfs:/data"]}}`, "a db;b db", ""}, "", ""},
		{"NFS that the file does not show", scene{"", "a db;b db", "a shares data; b shares data; a runs db data"}, "", ""},
		{"no writer", scene{`{db: {image: x, volumes: ["data:/data:ro"]}}`, "a db;b db", ""}, "", ""},
		{"start", scene{"", "a db;b db", onA}, "start", ""},

		{"separate before", scene{"", "a db;b db", "a runs db data; b runs db data"}, "", ""},
		{"and down since", scene{"", "a db;b db", "a live db data; a has data; b live db data; b has data"}, "", ""},
		{"and without a record", scene{"", "a db;b db", "a has data; b has data"}, "", ""},
		{"and deleted since", scene{"", "a db;b db", onA + "; b live db data"}, "", "warning:...has been deleted on b"},
		{"and renamed since", scene{withPath, "a db;b db", "a live db /old/data; b live db /old/data"}, "leave", ""},
		{"and a directory that is only read", scene{pathReader, "a db;b view", "a live db /srv/app/data; a has /srv/app/data; b has /srv/app/data"}, "up view", ""},
		{"unless that is the checkout's", scene{pathReader, "a view;b db", pathOnB + "; a has /srv/app/data"}, "up view", "refused:...view on a"},
		{"a separate copy moves", scene{withReader, "a;b db;c view", onA + "; c live view data ro"}, "move", ""},
	})
}
