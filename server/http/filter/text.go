package filter

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/text/unicode/norm"
)

// Search returns a test for data that has text as a reader would see it: in any case, with composed or decomposed
// accents, or written with the escapes of JSON. Text such as 0x00ff also finds those bytes.
func Search(text string) func(data []byte) bool {
	contains := containsText([]byte(text))
	digits, isHex := strings.CutPrefix(text, "0x")
	binary, err := hex.DecodeString(digits)
	if !isHex || err != nil || len(binary) == 0 {
		return contains
	}
	return func(data []byte) bool { return bytes.Contains(data, binary) || contains(data) }
}

// escapes matches a run of JSON's escapes, which keeps the halves of a surrogate pair together.
var escapes = regexp.MustCompile(`(\\(["\\/bfnrt]|u[0-9a-fA-F]{4}))+`)

func containsText(text []byte) func(data []byte) bool {
	fold := func(data []byte) []byte { return norm.NFC.Bytes(bytes.ToLower(data)) }
	text = fold(text)
	return func(data []byte) bool {
		const depth = 3 // of JSON within the strings of JSON
		for i := 0; data != nil; i++ {
			if bytes.Contains(fold(data), text) {
				return true
			}
			if i == depth || bytes.IndexByte(data, '\\') < 0 {
				break
			}
			data = escapes.ReplaceAllFunc(data, func(run []byte) []byte {
				plain, _ := jsontext.AppendUnquote(nil, `"`+string(run)+`"`) // A lone surrogate becomes U+FFFD.
				return plain
			})
		}
		return false
	}
}
