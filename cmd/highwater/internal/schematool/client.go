package schematool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/schema"
)

const (
	addressEnv     = "HIGHWATER_CLIENT_REGISTRY"
	defaultAddress = "http://127.0.0.1:9644"
	maxCached      = 1000 // schemas in a Decoder
)

// AddRegistryFlag registers --registry.
func AddRegistryFlag(cmd *cobra.Command, address *string) {
	cmd.Flags().StringVar(address, "registry", "",
		"`URL` of a broker's HTTP listener (default $"+addressEnv+" or "+defaultAddress+")")
}

func connect(address, config string, timeout time.Duration) (*sr.Client, error) {
	client, authorize, err := cli.HTTPClient(config, timeout)
	if err != nil {
		return nil, err
	}
	address = cmp.Or(address, os.Getenv(addressEnv), defaultAddress)
	return sr.NewClient(sr.URLs(address), sr.HTTPClient(client), sr.PreReq(authorize))
}

// explain adds an exit code or a remedy.
func explain(err error) error {
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode == http.StatusConflict {
		return cli.WithCode(cli.ExitFinding, "%w", err)
	}
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%w\nSet --command-config to a file with valid credentials", err)
	}
	if _, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("%w\nSet --registry to the HTTP listener of a running broker", err)
	}
	return err
}

// Decoder turns serialized keys and values into JSON. It is not safe for concurrent use.
type Decoder struct {
	client  *sr.Client
	schemas map[schema.ID]*schema.Schema // nil for an unknown ID
	warn    func(error)
}

// NewDecoder returns a Decoder that calls warn for data that names a schema but cannot be decoded.
func NewDecoder(address string, c *cli.Client, warn func(error)) (*Decoder, error) {
	client, err := connect(address, c.Config, c.Timeout)
	return &Decoder{client, map[schema.ID]*schema.Schema{}, warn}, err
}

// Decode replaces r's key and value with JSON where it can. It fails only if it cannot use the registry.
func (d *Decoder) Decode(ctx context.Context, r *kgo.Record) error {
	if err := d.decode(ctx, r, &r.Key, schema.KeyHeader); err != nil {
		return err
	}
	return d.decode(ctx, r, &r.Value, schema.ValueHeader)
}

func (d *Decoder) decode(ctx context.Context, r *kgo.Record, data *[]byte, headerKey string) error {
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
	s, known := d.schemas[id]
	if !known {
		var err error
		s, err = d.load(ctx, id)
		if err != nil {
			return explain(fmt.Errorf("schema %s: %w", id, err))
		}
		if len(d.schemas) >= maxCached {
			clear(d.schemas)
		}
		d.schemas[id] = s
	}
	if s == nil {
		return nil
	}
	if text, err := s.Decode(payload); err != nil {
		d.warn(fmt.Errorf("partition %d, offset %d does not match schema %s: %w", r.Partition, r.Offset, id, err))
	} else {
		*data = text
	}
	return nil
}

func (d *Decoder) load(ctx context.Context, id schema.ID) (_ *schema.Schema, err error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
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
	return schema.Compile(definition(found.Schema), func(r schema.Reference) (schema.Definition, error) {
		target, err := d.client.SchemaByVersion(ctx, r.Subject, r.Version)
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
