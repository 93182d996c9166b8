package kerneltest

import "regexp"

// ContainsWord reports whether text contains the given word, with a word boundary on each side. Unlike
// strings.Contains, it does not find "db" or "8080" inside a random ID.
func ContainsWord(text, word string) bool {
	return regexp.MustCompile(`\b` + regexp.QuoteMeta(word) + `\b`).MatchString(text)
}
