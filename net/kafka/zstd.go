package kafka

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
)

// Sizes in the zstd format (RFC 8878), in bytes.
const (
	// zstdMaxWindow is the window of level 22, and the largest that consumers decode.
	zstdMaxWindow = 128 << 20
	zstdMaxBlock  = 128 << 10
	// zstdWindowAt is the position of the window descriptor in a frame that has one.
	zstdWindowAt = 5
)

var errZstdWindow = errors.New("the zstd window exceeds 128 MiB, which consumers refuse: use a smaller one")

// openZstd returns a reader for src, of which the caller takes little more than limit bytes.
func (c *Codec) openZstd(src []byte, limit int) (_ io.Reader, err error) {
	src, window, err := narrowZstdWindows(src, c.limits.Window, limit)
	if err != nil {
		return nil, err
	}
	c.source.Reset(src)
	d := c.zstd
	if d == nil || window > c.limits.Window {
		d, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(uint64(window)), zstd.WithDecoderMaxMemory(uint64(window)))
		if err != nil {
			return nil, err
		}
	}
	if window > c.limits.Window {
		return &singleUse{d}, d.Reset(&c.source)
	}
	c.zstd = d
	return d, d.Reset(&c.source)
}

// singleUse lets go of a reader, and so of its memory, at the end of its data.
type singleUse struct{ r io.Reader }

func (s *singleUse) Read(p []byte) (int, error) {
	if s.r == nil {
		return 0, io.EOF
	}
	n, err := s.r.Read(p)
	if errors.Is(err, io.EOF) {
		s.r = nil
	}
	return n, err
}

// narrowZstdWindows returns frames that decode like those of src for at least limit bytes, and the window that they
// need, which is at least usual. A streaming encoder declares the window of its level even for a few bytes, and the
// decoder would allocate all of it. No match reaches before the start of its frame, so a window that holds the whole
// content is as good. Malformed data is left to the decoder.
func narrowZstdWindows(src []byte, usual, limit int) (_ []byte, window int, _ error) {
	window, isCopy := usual, false
	for at := 0; at < len(src); {
		var h zstd.Header
		if h.Decode(src[at:]) != nil {
			break
		}
		size, content := measureZstdFrame(src[at:], &h)
		switch {
		case h.SingleSegment && h.FrameContentSize > uint64(max(limit, usual)):
			return nil, 0, errInflated
		case h.SingleSegment: // Its window is its content.
			window = max(window, int(h.FrameContentSize))
		case h.WindowSize > zstdMaxWindow:
			return nil, 0, errZstdWindow
		case h.WindowSize > uint64(usual):
			if !isCopy {
				src, isCopy = bytes.Clone(src), true
			}
			needed := max(min(content, limit+zstdMaxBlock), zstdMaxBlock)
			descriptor := &src[at+zstdWindowAt]
			for *descriptor > 0 && zstdWindow(*descriptor-1) >= needed {
				*descriptor--
			}
			window = max(window, zstdWindow(*descriptor))
		}
		at += size
	}
	return src, window, nil
}

// zstdWindow decodes a window descriptor, which is an exponent and a mantissa.
func zstdWindow(descriptor byte) int { return (8 + int(descriptor&7)) << (7 + descriptor>>3) }

// measureZstdFrame returns the length of the frame with header h at the start of src, and an upper bound of its
// decompressed size.
func measureZstdFrame(src []byte, h *zstd.Header) (size, content int) {
	const blockHeader, repeated, compressed, checksum = 3, 1, 2, 4
	if h.Skippable {
		return h.HeaderSize + int(h.SkippableSize), 0
	}
	size = h.HeaderSize
	for isLast := false; !isLast && size+blockHeader <= len(src); {
		block := int(src[size]) | int(src[size+1])<<8 | int(src[size+2])<<16
		stored, decoded := block>>3, block>>3
		switch block >> 1 & 3 {
		case repeated:
			stored = 1
		case compressed:
			decoded = zstdMaxBlock
		}
		isLast, size, content = block&1 == 1, size+blockHeader+stored, content+decoded
	}
	if h.HasCheckSum {
		size += checksum
	}
	return size, content
}
