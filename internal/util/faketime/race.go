//go:build race

package faketime

// RaceDetector says whether the program was built with the race detector.
const RaceDetector = true
