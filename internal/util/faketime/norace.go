//go:build !race

package faketime

// RaceDetector is true if the program was built with the race detector.
const RaceDetector = false
