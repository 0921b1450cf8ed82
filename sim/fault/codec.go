package fault

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/highwater-log/highwater/server/textfile"
)

// Write encodes p as one JSON object per line.
func Write(w io.Writer, p *Plan) error {
	b := bufio.NewWriter(w)
	writeLine(b, "header", p.Header)
	for i := range p.Ops {
		writeLine(b, "op", p.Ops[i])
	}
	for i := range p.Faults {
		writeLine(b, "fault", p.Faults[i])
	}
	if p.Verdict != nil {
		writeLine(b, "verdict", p.Verdict)
	}
	if err := b.Flush(); err != nil {
		return fmt.Errorf("write plan: %w", err)
	}
	return nil
}

// writeLine writes v with a leading "line" field. Write errors surface when b is flushed.
func writeLine(b *bufio.Writer, kind string, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types of a plan always marshal
	}
	_, _ = fmt.Fprintf(b, "{\"line\":%q,%s\n", kind, text[1:]) // Flush reports the error
}

// Read decodes a plan. Unknown line kinds, fields and format versions are errors, because ignoring them would
// silently run a different plan.
func Read(r io.Reader) (*Plan, error) {
	p := &Plan{}
	if err := textfile.EachLine(r, 1<<20, func(line []byte) error {
		if len(bytes.TrimSpace(line)) == 0 {
			return nil
		}
		return p.readLine(line)
	}); err != nil {
		return nil, fmt.Errorf("plan %w", err)
	}
	if p.Header.Format == 0 {
		return nil, errors.New("plan has no header line")
	}
	return p, nil
}

func (p *Plan) readLine(text []byte) error {
	var kind struct {
		Line   string `json:"line"`
		Format int    `json:"format"`
	}
	if err := json.Unmarshal(text, &kind); err != nil {
		return err
	}
	switch kind.Line {
	case "header":
		if p.Header.Format != 0 {
			return errors.New("second header line: a file holds one plan")
		}
		if kind.Format != Format {
			return fmt.Errorf("unsupported plan format %d: this build reads format %d", kind.Format, Format)
		}
		return readStrict(text, &p.Header)
	case "op":
		p.Ops = append(p.Ops, Op{})
		return readStrict(text, &p.Ops[len(p.Ops)-1])
	case "fault":
		p.Faults = append(p.Faults, Fault{})
		return readStrict(text, &p.Faults[len(p.Faults)-1])
	case "verdict":
		p.Verdict = &Verdict{}
		return readStrict(text, p.Verdict)
	}
	return fmt.Errorf("unknown line kind %q: expected header, op, fault or verdict", kind.Line)
}

// readStrict decodes a line into v, rejecting unknown fields other than "line".
func readStrict(text []byte, v any) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	delete(fields, "line")
	rest, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	dec := json.NewDecoder(bytes.NewReader(rest))
	dec.DisallowUnknownFields()
	return dec.Decode(v)
}
