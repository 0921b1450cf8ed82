package records

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

// maxLineBytes limits a line of input. It exceeds the largest request that a broker accepts by default.
const maxLineBytes = 128 << 20

// input turns lines into records.
type input struct {
	format     string
	keyDelim   string
	tombstone  bool
	headerArgs []string

	json    recordParser
	headers []kgo.RecordHeader
}

func (in *input) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&in.format, "input", "text", "format of the lines: text, or json as 'consume --output json' prints it")
	f.StringVar(&in.keyDelim, "key-delim", "",
		`delimiter between key and value in each line, with escapes such as \t (default: no keys)`)
	f.BoolVar(&in.tombstone, "tombstone", false,
		"write a null value for the key on each line or, with --key-delim, in place of each empty value")
	f.StringArrayVarP(&in.headerArgs, "header", "H", nil, "add the header `KEY=VALUE` to every record; repeatable")
}

func (in *input) isJSON() bool { return in.format == "json" }

func (in *input) parseFlags() error {
	switch {
	case in.format != "text" && !in.isJSON():
		return cli.Usagef("--input must be text or json, not %q", in.format)
	case in.isJSON() && (in.keyDelim != "" || in.tombstone):
		return cli.Usagef("--key-delim and --tombstone do not apply to --input json: edit the lines instead")
	}
	if unescaped, err := strconv.Unquote(`"` + in.keyDelim + `"`); err == nil { // A lone backslash stands for itself.
		in.keyDelim = unescaped
	}
	for _, arg := range in.headerArgs {
		key, value, ok := strings.Cut(arg, "=")
		if !ok {
			return cli.Usagef("--header %q is not KEY=VALUE", arg)
		}
		in.headers = append(in.headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return nil
}

// parse returns the record of a line, or nil for a blank line that stands for none. Its partition is that which the
// line names, or -1.
func (in *input) parse(line []byte) (*kgo.Record, error) {
	if in.isJSON() {
		if len(bytes.TrimSpace(line)) == 0 {
			return nil, nil
		}
		r, err := in.json.parse(line)
		if err == nil {
			r.Headers = append(r.Headers, in.headers...)
		}
		return r, err
	}
	r := &kgo.Record{Partition: -1, Value: append([]byte{}, line...), Headers: in.headers}
	switch {
	case in.tombstone && len(line) == 0:
		return nil, nil
	case in.keyDelim != "":
		var ok bool
		r.Key, r.Value, ok = bytes.Cut(r.Value, []byte(in.keyDelim))
		if !ok && len(bytes.TrimSpace(line)) == 0 {
			return nil, nil
		} else if !ok {
			return nil, fmt.Errorf("the line has no %q between key and value", in.keyDelim)
		}
		if in.tombstone && len(r.Value) == 0 {
			r.Value = nil
		}
	case in.tombstone:
		r.Key, r.Value = r.Value, nil
	}
	return r, nil
}
