// Package disks tests real clusters under verified load while disks fail, go missing, are swapped and are replaced,
// and after the quorum's majority is lost.
package disks
