package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func tree(files map[string]string) fstest.MapFS {
	out := make(fstest.MapFS)
	for name, text := range files {
		out[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return out
}

func TestStage(t *testing.T) {
	checkout := tree(map[string]string{
		"README.md":               "# Home\n[manual](docs/README.md#start), [`engine`](engine), [code](engine/a.go), [gone](gone.go), `f[T](engine)`\n```\ng[T](engine)\n```\n",
		"CHANGELOG.md":            "# Changelog",
		".github/SECURITY.md":     "# Security",
		".github/CONTRIBUTING.md": "# Contributing",
		"engine/a.go":             "package engine",
		indexPage:                 "# Manual\nSee [REST](reference/rest-api.md).\n## Start\n- [why](why/README.md), [REST](reference/rest-api.md)",
		"docs/why/README.md":      "# Why\n[one](1.md), [REST](../reference/rest-api.md)",
		"docs/why/1.md":           "# One",
		restPage:                  "# REST API",
		"httpapi/openapi.json": `{"paths": {"/a/{b}": {"get": {"summary": "show *", "responses": {"200": {"content": {"application/json":
			{"schema": {"items": {"$ref": "#/components/schemas/Thing"}}}}}}}}},
			"components": {"schemas": {"Thing": {"required": ["id"], "properties": {"id": {"type": "string", "description": "a|b"}}}}}}`,
	})
	files, err := stage(checkout)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"index.md":        "[manual](docs/index.md#start), `engine`, [code](engine/a.go.txt), [gone](gone.go), `f[T](engine)`\n```\ng[T](engine)\n",
		"engine/a.go.txt": "package engine",
		"SUMMARY.md": "# Start\n\n- [Why](docs/why/index.md)\n  - [One](docs/why/1.md)\n" +
			"- [REST API](docs/reference/rest-api.md)\n  - [REST routes](docs/reference/rest-routes.md)\n",
		routesPage:  "### `GET /a/{b}`\n\nShow \\*.\n\n- Response 200: array of [Thing](rest-schemas.md#thing)\n",
		schemasPage: "| **`id`** | string | a\\|b |\n",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s is\n%s\nand lacks\n%s", name, files[name], want)
		}
	}
	checkout["docs/lost.md"] = &fstest.MapFile{Data: []byte("# Lost")}
	if _, err := stage(checkout); err == nil || !strings.Contains(err.Error(), "docs/lost.md") {
		t.Errorf("a page that no index lists: %v", err)
	}
}

func TestStageTheManual(t *testing.T) {
	files, err := stage(os.DirFS("../.."))
	if err != nil || !strings.Contains(files[routesPage], "### `POST /networks`\n") {
		t.Errorf("%v; the routes are:\n%.500s", err, files[routesPage])
	}
}

func TestCheckLinks(t *testing.T) {
	for link, works := range map[string]bool{
		"../index.html#top": true, "#here": true, "a%20b.png": true, "https://example.org/gone": true, "../index.html?search=x": true,
		"gone.html": false, "../index.html#gone": false, "#top": false, "/index.html": false, "../../index.html": false, "../docs": false,
	} {
		site := tree(map[string]string{"index.html": `<h1 id="top">`, "docs/a b.png": "", "docs/a.html": `<a id="here" href="` + link + `">`})
		if err := checkLinks(site); (err == nil) != works {
			t.Errorf("%s: got %v, want it to work: %v", link, err, works)
		}
	}
}
