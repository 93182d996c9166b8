// Package attacks has tests only. They play containers and neighbours that send what they
// should not, and write docs/operations/security.md: what arrives.
package attacks
