package main

import (
	"fmt"
	"html"
	"regexp"
	"strings"
)

var (
	// movedPage matches a page that is kept only for old links. Its first link leads to the page that has replaced it.
	movedPage = regexp.MustCompile(`\A# .*\n\nThis page has moved to `)
	// movedLink matches a link on such a page. It captures the former section's anchor, if any, and the text, file and anchor
	// of the link.
	movedLink = regexp.MustCompile(`(?:<a id="([^"]+)"></a>)?\[([^\]]*)\]\(([^)#]+)(#[^)]*)?\)`)
)

const redirectScript = `<script>
location.replace((document.getElementById(location.hash.slice(1)) || document.links[0]).href);
</script>
`

// htmlPath returns the name that mdBook gives to a page. Other files keep theirs.
func htmlPath(name string) string {
	if base, isPage := strings.CutSuffix(name, ".md"); isPage {
		return base + ".html"
	}
	return name
}

// redirect returns the HTML for the staged text of a moved page. It forwards a browser to the new place of the section
// that the URL names. mdBook copies the file as it is, and so keeps it out of the table of contents and the search.
func redirect(text string) string {
	var out strings.Builder
	out.WriteString("<!DOCTYPE html>\n<meta charset=\"utf-8\">\n<title>This page has moved</title>\n")
	for _, link := range movedLink.FindAllStringSubmatch(text, -1) {
		var id string
		if link[1] != "" {
			id = fmt.Sprintf(` id="%s"`, html.EscapeString(link[1]))
		}
		fmt.Fprintf(&out, "<p><a%s href=\"%s\">%s</a>\n", id, html.EscapeString(htmlPath(link[3])+link[4]), html.EscapeString(link[2]))
	}
	return out.String() + redirectScript
}
