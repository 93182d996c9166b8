// Package docs checks the links and the index of the manual. It has tests only.
package docs
