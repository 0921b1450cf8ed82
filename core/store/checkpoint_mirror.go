package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// A checkpoint file holds its image twice.
//
// The journal has released what the newest image covers, and the other file holds an older image. Without the mirror,
// one bad sector would make an otherwise intact store unusable.
//
//	0                      size/2                    size
//	+----------+- - - - - -+----------+- - - - - - -+
//	| envelope | zeros     | the same | zeros       |     each half is whole blocks
//	+----------+- - - - - -+----------+- - - - - - -+
//
// The second half is located from the file size alone, so no sector is needed to find it. The file is therefore
// truncated to size and synced before the image is published.
//
// A crash during the write can leave any mix of new, old and torn halves, and the old size. Recovery takes the newest
// intact half. Until the hard state has published the image, recovery uses the other file, whose frames the journal
// still has (validateDir).

// half is the data or the read error of one half of a checkpoint file.
type half struct {
	data []byte
	err  error
}

// checkpointCopy is the result of decoding one checkpoint file.
type checkpointCopy struct {
	image    *image
	err      error
	halfErrs [2]error // why a half does not hold the chosen image
	exists   bool     // set by recovery, like size
	size     int64
	other    *image // the second half's image, if a misdirected write left two directory IDs
}

// isUnmirrored reports whether only one half holds the image.
func (c *checkpointCopy) isUnmirrored() bool { return c.halfErrs[0] != nil || c.halfErrs[1] != nil }

// mayHoldNewerImage reports whether this or a later read of the file could find an image above the given generation.
func (c *checkpointCopy) mayHoldNewerImage(generation uint64) bool {
	return c.size > 0 && (c.image == nil || c.isUnmirrored() || c.image.generation > generation)
}

// supersedes reports whether recovery prefers the image of c to that of other. Two can have the same generation: if
// the only half of an interrupted checkpoint is unreadable, recovery writes its generation again, to the other file.
func (c *checkpointCopy) supersedes(other *checkpointCopy) bool {
	switch {
	case c.image.generation != other.image.generation:
		return c.image.generation > other.image.generation
	case c.isUnmirrored() != other.isUnmirrored():
		return other.isUnmirrored()
	}
	return c.image.seq > other.image.seq
}

// selectDirectory chooses the half with the given directory ID.
func (c *checkpointCopy) selectDirectory(directory event.UUID) {
	if c.other != nil && c.other.directory == directory {
		c.halfErrs = [2]error{foreignImageError(c.image), nil}
		c.image, c.other = c.other, nil
	}
}

func foreignImageError(m *image) error {
	return fmt.Errorf("belongs to another directory, %s", m.directory)
}

// halfSize returns the position of the second half in a checkpoint file of the given size.
func halfSize(size int64) int64 { return ceilBlock((size + 1) / 2) }

// decodeMirrored decodes the newest image in a checkpoint file. If the halves have different directory IDs, it
// decodes both.
func decodeMirrored(settings log.Settings, halves [2]half) (c checkpointCopy) {
	var payloads [2][]byte
	newest := 0
	for i, h := range halves {
		payloads[i], c.halfErrs[i] = format.Unwrap(format.MagicCheckpoint, h.data)
		if h.err != nil {
			c.halfErrs[i] = h.err
		}
		if errors.Is(c.halfErrs[i], format.ErrNewerVersion) {
			return checkpointCopy{err: c.halfErrs[i]}
		}
	}
	a, b := payloads[0], payloads[1]
	switch {
	case a == nil && b == nil:
		return decodeUnmirrored(settings, halves)
	case a != nil && b != nil && directoryOf(a) != directoryOf(b):
		first, err := decodePayload(settings, a)
		second, errSecond := decodePayload(settings, b)
		if err == nil && errSecond == nil {
			return checkpointCopy{image: first, other: second, halfErrs: [2]error{nil, foreignImageError(second)}}
		}
	case a == nil, b != nil && imageVersionOf(b).isNewer(imageVersionOf(a)):
		newest = 1
	}
	if other := 1 - newest; a != nil && b != nil && !bytes.Equal(a, b) {
		old, now := imageVersionOf(payloads[other]), imageVersionOf(payloads[newest])
		c.halfErrs[other] = fmt.Errorf(
			"this half has generation %d at frame %d, but the other has generation %d at frame %d",
			old.generation, old.seq, now.generation, now.seq)
	}
	c.image, c.err = decodePayload(settings, payloads[newest])
	if c.err != nil {
		c.image = nil
	}
	return c
}

// decodeUnmirrored handles a file in which neither half is intact. It may hold a single image that spans both.
func decodeUnmirrored(settings log.Settings, halves [2]half) (c checkpointCopy) {
	for _, h := range halves {
		if h.err != nil {
			return checkpointCopy{err: h.err}
		}
	}
	whole := slices.Concat(halves[0].data, halves[1].data)
	c.image, c.err = decodeImage(settings, whole)
	if c.err != nil {
		c.image = nil
	} else {
		c.halfErrs[1] = format.ErrEmpty // the second half was never written
	}
	return c
}

// writeMirrored writes content to both halves of file and truncates the file after them. The caller must sync it.
func (d *diskIO) writeMirrored(file event.File, content []byte, then func(*event.Buf), out *event.Buf) {
	size := ceilBlock(int64(len(content)))
	memory := d.cfg.Alloc(int(size))
	clear(memory.Bytes[copy(memory.Bytes, content):size])
	waits := 2
	written := func(out *event.Buf) {
		waits--
		if waits > 0 {
			return
		}
		out.Drop(memory)
		d.truncate(file, 2*size, then, out)
	}
	d.write(file, 0, memory.Bytes[:size], false, written, out)
	if mutant.Enabled(mutant.MirrorUnwritten) {
		written(out)
		return
	}
	d.write(file, size, memory.Bytes[:size], false, written, out)
}
