package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
)

// A checkpoint's file has its image twice. The journal has let go of what the newest image covers, and the other file is of an older one:
// without a second half, one sector that goes bad would take a store of which nothing is lost.
//
//	0                      size/2                    size
//	+----------+- - - - - -+----------+- - - - - - -+
//	| envelope | zeros     | the same | zeros       |     each half in whole blocks
//	+----------+- - - - - -+----------+- - - - - - -+
//
// The file's size alone says where the second half begins: no sector has to be sound for that. So the file is cut behind it, and synced,
// before anybody is told of the image.
//
// What a crash leaves of a file that was being written is anything: a new half beside an old one, a torn one, a size of before. None of it
// is believed for more than it is. A whole envelope has its generation, and the newest one is taken; and an image of which nobody was told
// counts only if both halves have it (judge). The other file serves then, which was not touched, and the journal still has what it needs.
//
// Builds before format 5 wrote the image once, and their files are read as they are. In a file of a later one, an image that is there once is one half.
const mirroredSinceVersion = 5

// half is one half of a checkpoint's file, or why the disk does not give it.
type half struct {
	data []byte
	err  error
}

// copyOf is what a checkpoint's file has, or why it has nothing.
type checkpointCopy struct {
	image    *image
	err      error
	halfErrs [2]error // why a half does not have the image that the other one has
	other    *image   // of the second half, where the two are of different directories: one of them went to the wrong place
}

// alone reports whether only one half has the image.
func (c *checkpointCopy) isUnmirrored() bool { return c.halfErrs[0] != nil || c.halfErrs[1] != nil }

// settle chooses the half that is of the directory.
func (c *checkpointCopy) selectDirectory(directory event.UUID) {
	if c.other != nil && c.other.directory == directory {
		c.halfErrs = [2]error{foreignImageError(c.image), nil}
		c.image, c.other = c.other, nil
	}
}

// strange says of an image that it is not of the directory that it lies in.
func foreignImageError(m *image) error { return fmt.Errorf("it is of directory %s", m.directory) }

// halfOf is where the second half of a checkpoint's file begins.
func halfSize(size int64) int64 { return ceilBlock((size + 1) / 2) }

// imageOf is the newest image that a file has. Only that one is decoded, unless the other half is of another directory.
func decodeMirrored(settings log.Settings, halves [2]half) (c checkpointCopy) {
	var payloads [2][]byte
	newest := 0
	for i, h := range halves {
		if payloads[i], c.halfErrs[i] = Unwrap(MagicCheckpoint, h.data); h.err != nil {
			c.halfErrs[i] = h.err
		}
		if errors.Is(c.halfErrs[i], ErrNewerVersion) {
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
		c.halfErrs[other] = fmt.Errorf("it has generation %d at frame %d, and the other half %d at %d", old.generation, old.seq, now.generation, now.seq)
	} else if len(halves[1].data) == 0 && halves[1].err == nil && VersionOf(halves[0].data) < mirroredSinceVersion {
		c.halfErrs[1] = nil // in one block
	}
	if c.image, c.err = decodePayload(settings, payloads[newest]); c.err != nil {
		c.image = nil
	}
	return c
}

// onceIn is the image of a file in which neither half is whole: it lies there once, through the middle.
func decodeUnmirrored(settings log.Settings, halves [2]half) (c checkpointCopy) {
	for _, h := range halves {
		if h.err != nil {
			return checkpointCopy{err: h.err}
		}
	}
	whole := slices.Concat(halves[0].data, halves[1].data)
	if c.image, c.err = decodeImage(settings, whole); c.err != nil {
		c.image = nil
	} else if VersionOf(whole) >= mirroredSinceVersion {
		c.halfErrs[1] = ErrEmpty // the file was not written to its end
	}
	return c
}

// writeHalves writes content over both halves of file, from the same memory, and cuts the file behind them. Durable after a sync.
func (d *diskIO) writeMirrored(file event.File, content []byte, then func(*event.Buf), out *event.Buf) {
	size := ceilBlock(int64(len(content)))
	memory := d.cfg.Alloc(int(size))
	clear(memory.Bytes[copy(memory.Bytes, content):size])
	waits := 2
	written := func(out *event.Buf) {
		if waits--; waits > 0 {
			return
		}
		out.Drop(memory)
		d.truncate(file, 2*size, then, out)
	}
	d.write(file, 0, memory.Bytes[:size], false, written, out)
	if mutant.Enabled(mutant.HalfUnwritten) {
		written(out)
		return
	}
	d.write(file, size, memory.Bytes[:size], false, written, out)
}
