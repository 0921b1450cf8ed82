package journal

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Configuration limits.
const (
	maxChunkSize = 1 << 30 // bytes; recovery reads whole chunks into memory
	maxFrameSize = 1 << 26 // bytes
	maxInFlight  = 4       // upper bound for W in WAL1
)

// Check returns an error if c is invalid. Call it before New, which panics on an invalid configuration.
func (c *Config) Check() error {
	switch {
	case c.ChunkSize <= 0 || c.ChunkSize%event.BlockSize != 0 || c.ChunkSize > maxChunkSize:
		return fmt.Errorf("journal chunk size %d must be a positive multiple of %d, at most %d",
			c.ChunkSize, event.BlockSize, maxChunkSize)
	case c.MaxFrame < 4*event.BlockSize || c.MaxFrame%event.BlockSize != 0 ||
		int64(c.MaxFrame) > min(c.ChunkSize, maxFrameSize):
		return fmt.Errorf("journal frame size %d must be a multiple of %d between %d and %d",
			c.MaxFrame, event.BlockSize, 4*event.BlockSize, min(c.ChunkSize, maxFrameSize))
	case c.MaxChunks < 2 || int64(c.MaxChunks) > maxChunkNumber:
		return fmt.Errorf("journal chunk count %d must be at least 2 and below 2^31", c.MaxChunks)
	case c.InFlight < 1 || c.InFlight > maxInFlight:
		return fmt.Errorf("journal in-flight frame limit %d must be between 1 and %d", c.InFlight, maxInFlight)
	case c.Writing < 1 || c.Writing > c.InFlight:
		return fmt.Errorf("journal concurrent write limit %d must be between 1 and %d", c.Writing, c.InFlight)
	case c.Reserve < event.BlockSize || c.Reserve+int64(c.MaxFrame) > int64(c.MaxChunks-1)*c.ChunkSize:
		return fmt.Errorf("journal reserve of %d bytes must be at least one block and leave space for a %d-byte "+
			"frame in %d chunks of %d bytes",
			c.Reserve, c.MaxFrame, c.MaxChunks-1, c.ChunkSize)
	case c.FillBytes < 0 || c.FillBytes%event.BlockSize != 0:
		return fmt.Errorf("journal fill size %d must be 0 or a positive multiple of %d", c.FillBytes, event.BlockSize)
	case c.SealAfter <= 0:
		return fmt.Errorf("journal group commit delay (SealAfter) must be positive, got %d ns", c.SealAfter)
	}
	return nil
}

// headerLimit returns the maximum size in bytes of a frame header, including both directories.
func (c *Config) headerLimit() int { return c.MaxFrame / 4 &^ (event.BlockSize - 1) }

// maxEntries returns the maximum entries per frame. Two full directories fit in headerLimit, so the copy of the
// previous frame's directory is always complete.
func (c *Config) maxEntries() int {
	if mutant.Enabled(mutant.VariantSmallGroups) {
		return 4
	}
	return (c.headerLimit() - fixedSize) / (2 * entrySize)
}

// MaxPayload returns the maximum payload of one entry in bytes: three quarters of a frame.
func (c *Config) MaxPayload() int { return c.MaxFrame - c.headerLimit() }

// alignUp rounds n bytes up to whole blocks.
func alignUp(n int) int { return (n + event.BlockSize - 1) &^ (event.BlockSize - 1) }
