package textfile

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

type endless struct{}

func (endless) Read(p []byte) (int, error) { return copy(p, strings.Repeat("x", len(p))), nil }

func lines(r io.Reader, limit int) (all []string, err error) {
	err = EachLine(r, limit, func(line []byte) error { all = append(all, string(line)); return nil })
	return all, err
}

func TestEncodings(t *testing.T) {
	for _, saved := range []string{"é\r\nb", "\ufeffé\r\nb", "\xff\xfe\xe9\x00\r\x00\n\x00b\x00",
		"\xfe\xff\x00\xe9\x00\r\x00\n\x00b"} {
		if got, err := ReadAll(strings.NewReader(saved), 5); string(got) != "é\r\nb" || err != nil {
			t.Errorf("ReadAll(%q) = %q, %v", saved, got, err)
		}
		if got, err := lines(strings.NewReader(saved), 2); !slices.Equal(got, []string{"é", "b"}) || err != nil {
			t.Errorf("lines of %q = %q, %v", saved, got, err)
		}
	}
	if _, err := ReadAll(strings.NewReader("a\x00b\x00"), 9); !errors.Is(err, ErrNotText) {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
	for _, cut := range []string{"\xff\xfea\x00\n\x00b", "\xfe\xff\xdc\x00\x00a"} {
		_, whole := ReadAll(strings.NewReader(cut), 9)
		if _, err := lines(strings.NewReader(cut), 9); !errors.Is(err, errBadUTF16) || !errors.Is(whole, errBadUTF16) {
			t.Errorf("invalid UTF-16 %q: %v, and as a whole %v", cut, err, whole)
		}
	}
	if got, err := lines(strings.NewReader("\xf0\x00\n\n"), 9); !slices.Equal(got, []string{"\xf0\x00", ""}) {
		t.Errorf("binary lines = %q, %v", got, err)
	}
}

func TestLimits(t *testing.T) {
	const limit = 1 << 20
	if _, err := ReadAll(endless{}, limit); !errors.Is(err, ErrTooLarge) {
		t.Errorf("ReadAll: %v", err)
	}
	longest := strings.Repeat("y", limit)
	got, err := lines(io.MultiReader(strings.NewReader(longest+"\r\nb\n"), endless{}), limit)
	if !slices.Equal(got, []string{longest, "b"}) || err.Error() != "line 3: larger than the limit of 1.0 MiB" {
		t.Errorf("%d lines, %v", len(got), err)
	}
}

func TestEachLine_DoesNotWaitForMore(t *testing.T) {
	r, w := io.Pipe()
	go w.Write([]byte("1\n"))
	if err := EachLine(r, 9, func([]byte) error { return w.Close() }); err != nil {
		t.Fatal(err)
	}
}

func TestUnmarshalJSON(t *testing.T) {
	type id struct {
		N int32 `json:"n" required:"true"`
	}
	for text, want := range map[string]string{
		`{"list":[{"n":0}]}`:         "",
		`{"list":[{"n":0},{}]}`:      `the field "list/1/n" is missing`,
		`{"list":[{"n":null}]}`:      `the field "list/0/n" is missing`,
		`{"list":[null]}`:            `the field "list/0" is null`,
		"{\n\"list\":[{\"N\":1}]\n}": `line 2: the field "list/0/N" is unknown`,
		`{"list":[{"n":"1"}]}`:       `the field "list/0/n" must be a number`,
		`{"list":[{"n":1.5}]}`:       `the field "list/0/n" is invalid: invalid syntax`,
		`{"list":[],"list":[]}`:      `duplicate`,
		`{} {}`:                      `invalid JSON`,
	} {
		var v struct {
			List []struct{ id } `json:"list"`
		}
		err := UnmarshalJSON([]byte(text), &v)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
