package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/schema"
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

// encoding turns keys and values from JSON into the wire format of registered schemas.
type encoding struct {
	byTopic    bool // --encode
	registry   string
	key, value fieldEncoding
}

// fieldEncoding is the encoding of keys or of values.
type fieldEncoding struct {
	name, header     string // "key" and schema.KeyHeader, or their counterparts
	subject, message string
	encoder          *schema.Encoder // nil if the field is written as it is
}

func (e *encoding) addFlags(cmd *cobra.Command) {
	e.key.name, e.key.header, e.value.name, e.value.header = "key", schema.KeyHeader, "value", schema.ValueHeader
	cmd.Flags().BoolVar(&e.byTopic, "encode", false,
		"encode JSON keys and values with the latest schemas of TOPIC-key and TOPIC-value, where those exist")
	for _, f := range []*fieldEncoding{&e.key, &e.value} {
		cmd.Flags().StringVar(&f.subject, f.name+"-schema", "", "encode JSON "+f.name+"s with `SUBJECT[:VERSION]`")
		cmd.Flags().StringVar(&f.message, f.name+"-message", "",
			"Protobuf `TYPE` of the "+f.name+"s (default: the first in the schema)")
	}
	cli.AddRegistryFlag(cmd, &e.registry)
}

// load fetches the schemas that the flags select.
func (e *encoding) load(ctx context.Context, c *cli.Client, topic string) error {
	for _, f := range []*fieldEncoding{&e.key, &e.value} {
		if e.byTopic || f.subject != "" {
			client, err := cli.RegistryClient(e.registry, c.Config, c.Timeout)
			if err != nil {
				return err
			}
			if err := f.load(ctx, client, topic); err != nil {
				return cli.ExplainRegistry(err)
			}
		}
		if f.message != "" && f.encoder == nil {
			return cli.Usagef("--%s-message needs a schema: add --%[1]s-schema", f.name)
		}
	}
	if e.byTopic && e.key.encoder == nil && e.value.encoder == nil {
		return fmt.Errorf("the registry has neither %s-value nor %[1]s-key: register one, or name another "+
			"subject with --value-schema", topic)
	}
	return nil
}

var versioned = regexp.MustCompile(`^(.+):(\d{1,9})$`)

func (f *fieldEncoding) load(ctx context.Context, client *sr.Client, topic string) error {
	subject, version := cmp.Or(f.subject, schema.TopicSubject(topic, f.header)), -1
	if m := versioned.FindStringSubmatch(subject); m != nil {
		subject = m[1]
		version, _ = strconv.Atoi(m[2])
	}
	qualified := sr.RawParams(url.Values{"referenceFormat": {"qualified"}})
	found, err := client.SchemaByVersion(sr.WithParams(ctx, qualified), subject, version)
	e, refused := errors.AsType[*sr.ResponseError](err)
	if refused && e.ErrorCode == sr.ErrSubjectNotFound.Code && f.subject == "" {
		return nil
	}
	var s *schema.Schema
	if err == nil {
		s, err = compile(sr.WithParams(ctx, sr.ShowDeleted, qualified), client, found.Schema)
	}
	if err == nil {
		f.encoder, err = schema.NewEncoder(s, int32(found.ID), f.message)
	}
	if err != nil {
		return fmt.Errorf("subject %q: %w", subject, err)
	}
	f.subject = fmt.Sprint(subject, ":", found.Version)
	return nil
}

func (f *fieldEncoding) encode(ctx context.Context, r *kgo.Record, data *[]byte) (err error) {
	if f.encoder == nil || *data == nil {
		return nil
	}
	*data, err = f.encoder.Encode(ctx, *data)
	if err != nil {
		return fmt.Errorf("the %s does not match the schema %s: %w", f.name, f.subject, err)
	}
	// Readers would prefer such a header to the ID that now precedes the data.
	r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h kgo.RecordHeader) bool { return h.Key == f.header })
	return nil
}
