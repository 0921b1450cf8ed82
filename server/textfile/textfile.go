// Package textfile reads the text that people save or type. A byte-order mark selects UTF-8 or UTF-16 and is dropped,
// and every reader has a limit of size.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/dustin/go-humanize"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	// ErrTooLarge reports a file or a line that exceeds the limit of its reader.
	ErrTooLarge = errors.New("larger than the limit")
	// ErrNotText reports a file with a NUL byte.
	ErrNotText = errors.New("binary data, or UTF-16 without a byte-order mark")
)

var errBadUTF16 = errors.New("it starts with the byte-order mark of UTF-16, but is cut off or is not UTF-16")

// decoder reads text as UTF-8. Without a byte-order mark, the bytes are unchanged.
type decoder struct {
	*bufio.Reader
	isUTF16 bool
}

func decode(r io.Reader) (decoder, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	first, err := in.Peek(1)
	// The decoder waits for three bytes, which would hold back a short first line from a terminal or a pipe.
	if err != nil || first[0] < 0xef {
		return decoder{Reader: in}, err
	}
	mark, _ := in.Peek(2) // The next read repeats an error.
	text := transform.NewReader(in, unicode.BOMOverride(transform.Nop))
	return decoder{bufio.NewReader(text), string(mark) == "\xff\xfe" || string(mark) == "\xfe\xff"}, nil
}

// hasReplaced reports whether text has the character that the library substitutes for invalid UTF-16.
func (d decoder) hasReplaced(text []byte) bool {
	return d.isUTF16 && bytes.Contains(text, []byte("\uFFFD"))
}

func tooLarge(limit int) error {
	return fmt.Errorf("%w of %s", ErrTooLarge, humanize.IBytes(uint64(limit)))
}

// Read returns the text of a file, which may have up to limit bytes. Its errors name the file.
func Read(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // It was only read.
	text, err := ReadAll(f, limit)
	if errors.Is(err, ErrTooLarge) || errors.Is(err, ErrNotText) || errors.Is(err, errBadUTF16) {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return text, err
}

// ReadAll is Read for a stream, such as standard input.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	in, err := decode(r)
	var text []byte
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(in, int64(limit)+1))
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case len(text) > limit:
		return nil, tooLarge(limit)
	case in.hasReplaced(text):
		return nil, errBadUTF16
	case bytes.IndexByte(text, 0) >= 0:
		return nil, fmt.Errorf("%w, where text is expected", ErrNotText)
	}
	return text, nil
}

// EachLine calls use for each line of r, without its LF or CR LF, and stops at the first error, to which it adds the
// number of the line. A line may have up to limit bytes, and is valid only during the call.
func EachLine(r io.Reader, limit int, use func(line []byte) error) error {
	in, err := decode(r)
	var long []byte
	for number := 1; err == nil; number++ {
		var line []byte
		line, err = in.ReadSlice('\n')
		for long = long[:0]; errors.Is(err, bufio.ErrBufferFull) && len(long) <= limit; {
			long = append(long, line...)
			line, err = in.ReadSlice('\n')
		}
		if len(long) > 0 {
			long = append(long, line...)
			line = long
		}
		var bad error
		text := bytes.TrimSuffix(bytes.TrimSuffix(line, []byte{'\n'}), []byte{'\r'})
		switch {
		case len(text) > limit:
			bad = tooLarge(limit)
		case err != nil && !errors.Is(err, io.EOF):
			bad = err
		case in.hasReplaced(text):
			bad = errBadUTF16
		case len(line) > 0:
			bad = use(text)
		}
		if bad != nil {
			return fmt.Errorf("line %d: %w", number, bad)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
