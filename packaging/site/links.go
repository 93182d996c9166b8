package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"

	"golang.org/x/net/html"
)

// document is what an HTML file refers to, and the anchors that it offers.
type document struct {
	links   []string
	anchors map[string]bool
}

func readDocument(site fs.FS, name string) (document, error) {
	d := document{anchors: make(map[string]bool)}
	file, err := site.Open(name)
	if err != nil {
		return d, err
	}
	defer file.Close() //nolint:errcheck // read only
	root, err := html.Parse(file)
	if err != nil {
		return d, fmt.Errorf("%s: %w", name, err)
	}
	for node := range root.Descendants() {
		for _, attribute := range node.Attr {
			switch attribute.Key {
			case "id":
				d.anchors[attribute.Val] = true
			case "href", "src":
				if node.Data != "base" {
					d.links = append(d.links, attribute.Val)
				}
			}
		}
	}
	return d, nil
}

// checkLinks returns an error for each link within the site whose file or anchor does not exist. It reads the HTML,
// because mdBook checks no links, and derives anchors from headings by its own rules.
func checkLinks(site fs.FS) error {
	documents := make(map[string]document)
	err := fs.WalkDir(site, ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && path.Ext(name) == ".html" {
			documents[name], err = readDocument(site, name)
		}
		return err
	})
	if err != nil {
		return err
	}
	var broken []error
	for _, name := range sortedKeys(documents) {
		for _, link := range documents[name].links {
			if !leadsSomewhere(site, documents, name, link) {
				broken = append(broken, fmt.Errorf("%s: broken link %s", name, link))
			}
		}
	}
	return errors.Join(broken...)
}

func leadsSomewhere(site fs.FS, documents map[string]document, from, link string) bool {
	to, err := url.Parse(link)
	if err != nil || path.IsAbs(link) { // the site may be served below any path
		return false
	}
	if to.Scheme != "" {
		return true
	}
	target := from
	if to.Path != "" {
		target = path.Join(path.Dir(from), to.Path)
	}
	if d, isDocument := documents[target]; isDocument {
		return to.Fragment == "" || d.anchors[to.Fragment]
	}
	info, err := fs.Stat(site, target)
	return err == nil && !info.IsDir()
}
