package records

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/schema"
)

// maxCachedSchemas limits the schemas that a decoder keeps.
const maxCachedSchemas = 1000

// usedID is a schema ID and the subject that determines its context.
type usedID struct {
	schema.ID
	subject string
}

// decoder turns serialized keys and values into JSON. It is not safe for concurrent use.
type decoder struct {
	client  *sr.Client
	schemas map[usedID]*schema.Schema // nil for an unknown ID
	warn    func(error)
}

// newDecoder returns a decoder that calls warn for data that names a schema but cannot be decoded.
func newDecoder(address string, c *cli.Client, warn func(error)) (*decoder, error) {
	client, err := cli.RegistryClient(address, c.Config, c.Timeout)
	return &decoder{client, map[usedID]*schema.Schema{}, warn}, err
}

// Decode replaces r's key and value with JSON where it can. It fails only if it cannot use the registry.
func (d *decoder) Decode(ctx context.Context, r *kgo.Record) error {
	if err := d.decode(ctx, r, &r.Key, schema.KeyHeader); err != nil {
		return err
	}
	return d.decode(ctx, r, &r.Value, schema.ValueHeader)
}

func (d *decoder) decode(ctx context.Context, r *kgo.Record, data *[]byte, headerKey string) error {
	var header []byte
	for _, h := range r.Headers {
		if h.Key == headerKey {
			header = h.Value
		}
	}
	id, payload, noID := schema.Split(*data, header)
	if noID != nil || *data == nil || id == (schema.ID{}) { // small 64-bit numbers look like ID 0
		return nil
	}
	key := usedID{id, schema.TopicSubject(r.Topic, headerKey)}
	s, known := d.schemas[key]
	if !known {
		var err error
		s, err = d.load(ctx, id, key.subject)
		if err != nil {
			return cli.ExplainRegistry(fmt.Errorf("schema %s: %w", id, err))
		}
		if len(d.schemas) >= maxCachedSchemas {
			clear(d.schemas)
		}
		d.schemas[key] = s
	}
	if s == nil {
		return nil
	}
	if text, err := s.Decode(payload, schema.MaxDecodeBytes); err != nil {
		d.warn(fmt.Errorf("partition %d, offset %d does not match schema %s: %w", r.Partition, r.Offset, id, err))
	} else {
		*data = text
	}
	return nil
}

func (d *decoder) load(ctx context.Context, id schema.ID, subject string) (_ *schema.Schema, err error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted, sr.Subject(subject),
		sr.RawParams(url.Values{"referenceFormat": {"qualified"}}))
	var found sr.SubjectSchema
	if id.Number != 0 {
		found.Schema, err = d.client.SchemaByID(ctx, int(id.Number))
	} else {
		found, err = d.client.SchemaByGUID(ctx, id.String())
	}
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.ErrorCode == sr.ErrSchemaNotFound.Code {
		d.warn(fmt.Errorf("schema %s is not in the registry: its records are printed as they are", id))
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return compile(ctx, d.client, found.Schema)
}

// compile compiles s with the schemas that it references.
func compile(ctx context.Context, client *sr.Client, s sr.Schema) (*schema.Schema, error) {
	return schema.Compile(definition(s), func(r schema.Reference) (schema.Definition, error) {
		target, err := client.SchemaByVersion(ctx, r.Subject, r.Version)
		return definition(target.Schema), err
	})
}

func definition(s sr.Schema) schema.Definition {
	d := schema.Definition{Type: s.Type.String(), Text: s.Schema}
	for _, r := range s.References {
		d.References = append(d.References, schema.Reference(r))
	}
	return d
}
