package main

import (
	"testing"
)

// rsync 3.2.7 skips a file whose size and time match, as those of two hosts do, unless it has -c.
func TestClusterInit_PrintsACopyThatComparesContents(t *testing.T) {
	enterHome(t)
	for _, args := range []string{"b1 b2 b3", "--add b4", "--renew"} {
		expectCommand(t, 0, "rsync -ac ", "cluster init "+args)
	}
}
