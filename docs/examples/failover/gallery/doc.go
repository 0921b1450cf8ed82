// Package gallery has seven small franz-go applications. Each has a common bug, which a field turns on and its test
// finds. They know nothing about the simulator. README.md shows how each failure reads.
package gallery
