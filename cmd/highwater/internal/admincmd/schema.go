package admincmd

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/schema"
	"github.com/highwater-log/highwater/server/textfile"
)

// Version numbers with a special meaning to the client.
const (
	latestVersion = -1
	allVersions   = -2
)

// schemaCommand is one run of a subcommand.
type schemaCommand struct {
	cli.Output
	cmd    *cobra.Command
	client *sr.Client

	kind, level        string
	references         []string
	version, id        int
	deleted, permanent bool
}

// newSchema returns the `schema` command.
func newSchema() *cobra.Command {
	t := &schemaCommand{}
	register := t.command("register SUBJECT FILE", "Add a version to a subject; exit 10 if it is incompatible",
		"register orders-value order.avsc", cli.ExactArgs(2), t.register)
	check := t.command("check SUBJECT FILE", "Test a schema without registering it; exit 10 if it is incompatible",
		"check orders-value order.proto --reference money.proto=money:1", cli.ExactArgs(2), t.check)
	for _, cmd := range []*cobra.Command{register, check} {
		cmd.Flags().StringVar(&t.kind, "type", "", "avro, protobuf or json (default: from .avsc, .proto or .json)")
		cmd.Flags().StringArrayVar(&t.references, "reference", nil,
			"a schema that FILE uses, as `NAME=SUBJECT:VERSION`")
	}
	list := t.command("list [SUBJECT]", "List the subjects, or the versions of one", "list", cli.MaxArgs(1), t.list)
	list.Flags().BoolVar(&t.deleted, "deleted", false, "include what is soft-deleted")
	get := t.command("get [SUBJECT]", "Print a schema", "get orders-value --version 2", cli.MaxArgs(1), t.get)
	get.Flags().IntVar(&t.version, "version", 0, "version to print (default: the latest)")
	get.Flags().IntVar(&t.id, "id", 0, "schema `ID`, instead of a subject")
	remove := t.command("delete SUBJECT", "Soft-delete a subject or version; its records stay readable",
		"delete orders-value --version 2", cli.ExactArgs(1), t.delete)
	remove.Flags().IntVar(&t.version, "version", 0, "version to delete (default: all)")
	remove.Flags().BoolVar(&t.permanent, "permanent", false,
		"remove what is already soft-deleted; its records can no longer be decoded")
	t.AddDryRunFlag(remove, "show the versions that would be deleted")
	level := t.command("compatibility [SUBJECT]", "Show or set the compatibility level of a subject, or the default",
		"compatibility orders-value --set FULL_TRANSITIVE", cli.MaxArgs(1), t.compatibility)
	level.Flags().StringVar(&t.level, "set", "",
		"`LEVEL`: BACKWARD, FORWARD or FULL, optionally with _TRANSITIVE; NONE; or default")
	return cli.Group("schema", "Manage the schema registry", register, check, list, get, remove, level)
}

func (t *schemaCommand) command(
	use, short, example string, args cobra.PositionalArgs, run func(ctx context.Context, subject string) error,
) *cobra.Command {
	var address string
	var config cli.Target
	cmd := &cobra.Command{Use: use, Short: short, Example: "  highwater schema " + example, Args: args}
	timeout := cmd.Flags().Duration("timeout", 30*time.Second, "how long to wait for a broker's response")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		t.cmd = cmd
		switch {
		case slices.Contains(args, ""):
			return cli.Usagef("an argument is empty: %s", cmd.UseLine())
		case cmd.Flags().Changed("version") && t.version < 1:
			return cli.Usagef("--version must be positive, not %d", t.version)
		}
		t.client, err = cli.RegistryClient(address, config, *timeout)
		if err != nil {
			return err
		}
		return cli.ExplainRegistry(run(cmd.Context(), cmd.Flags().Arg(0)))
	}
	cli.AddRegistryFlag(cmd, &address)
	cli.AddConfigFlag(cmd, &config)
	t.AddOutputFlag(cmd)
	return cmd
}

func (t *schemaCommand) printf(report any, format string, args ...any) error {
	return t.Print(t.cmd.OutOrStdout(), report, func(w io.Writer) { cli.Linef(w, format, args...) })
}

var referenceFlag = regexp.MustCompile(`^(.+)=(.+):(\d{1,9})$`)

// readSchema reads the second argument, or standard input for "-".
func (t *schemaCommand) readSchema() (s sr.Schema, err error) {
	file := t.cmd.Flags().Arg(1)
	types := map[string]string{".avsc": schema.Avro, ".proto": schema.Protobuf, ".json": schema.JSON}
	kind := cmp.Or(strings.ToUpper(t.kind), types[filepath.Ext(file)])
	if kind == "" || s.Type.UnmarshalText([]byte(kind)) != nil {
		return s, cli.Usagef("set --type to avro, protobuf or json")
	}
	for _, text := range t.references {
		m := referenceFlag.FindStringSubmatch(text)
		if m == nil {
			return s, cli.Usagef("--reference %q: use NAME=SUBJECT:VERSION", text)
		}
		version, _ := strconv.Atoi(m[3])
		s.References = append(s.References, sr.SchemaReference{Name: m[1], Subject: m[2], Version: version})
	}
	var text []byte
	if file == "-" {
		text, err = textfile.ReadAll(t.cmd.InOrStdin(), schema.MaxBytes)
	} else {
		text, err = textfile.Read(file, schema.MaxBytes)
	}
	if err == nil && len(bytes.TrimSpace(text)) == 0 { // The registry would take it for the latest version's text.
		err = cli.Usagef("%s is empty: name a file that holds a schema", file)
	}
	s.Schema = string(text)
	return s, err
}

type versionReport struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id"`
	Type    string `json:"type"`
}

func newVersionReport(s sr.SubjectSchema) versionReport {
	return versionReport{s.Subject, s.Version, s.ID, s.Type.String()}
}

func (t *schemaCommand) register(ctx context.Context, subject string) error {
	s, err := t.readSchema()
	if err != nil {
		return err
	}
	r, err := t.client.CreateSchema(ctx, subject, s)
	if err != nil {
		return err
	}
	return t.printf(newVersionReport(r), "Registered version %d of %s with ID %d.", r.Version, subject, r.ID)
}

func (t *schemaCommand) check(ctx context.Context, subject string) error {
	s, err := t.readSchema()
	if err != nil {
		return err
	}
	r, err := t.client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, allVersions, s)
	if err != nil {
		return err
	}
	if r.Is {
		return t.printf(r, "The schema is compatible with %s.", subject)
	}
	// With verbose set, the registry reports an invalid schema as an incompatible one.
	if _, err := t.client.CheckCompatibility(ctx, subject, allVersions, s); err != nil {
		return err
	}
	return cmp.Or(t.printf(r, "%s", quote.Lines(strings.Join(r.Messages, "\n"))),
		cli.WithCode(cli.ExitFinding, "the schema is incompatible with %s", subject))
}

func (t *schemaCommand) list(ctx context.Context, subject string) (err error) {
	if t.deleted {
		ctx = sr.WithParams(ctx, sr.ShowDeleted)
	}
	var found []sr.SubjectSchema
	if subject == "" {
		found, err = t.client.AllSchemas(sr.WithParams(ctx, sr.LatestOnly, sr.SubjectPrefix(schema.AllContexts)))
	} else {
		found, err = t.client.Schemas(ctx, subject)
	}
	if err != nil {
		return err
	}
	reports := []versionReport{}
	for _, s := range found {
		reports = append(reports, newVersionReport(s))
	}
	return t.Print(t.cmd.OutOrStdout(), reports, func(w io.Writer) {
		cli.Table(w, func(row func(...any)) {
			row("SUBJECT", "VERSION", "ID", "TYPE")
			for _, r := range reports {
				row(r.Subject, r.Version, r.ID, r.Type)
			}
		})
	})
}

func (t *schemaCommand) get(ctx context.Context, subject string) (err error) {
	s := sr.SubjectSchema{ID: t.id}
	switch {
	case subject != "" && t.id == 0:
		s, err = t.client.SchemaByVersion(ctx, subject, cmp.Or(t.version, latestVersion))
	case subject == "" && t.id > 0 && t.version == 0:
		s.Schema, err = t.client.SchemaByID(ctx, t.id)
	default:
		err = cli.Usagef("give either a subject, with an optional --version, or --id")
	}
	if err != nil {
		return err
	}
	return t.printf(s, "%s", strings.TrimSuffix(s.Schema.Schema, "\n"))
}

func (t *schemaCommand) delete(ctx context.Context, subject string) (err error) {
	versions := []int{t.version}
	switch {
	case t.IsDryRun():
		return t.previewDelete(ctx, subject)
	case t.version == 0:
		versions, err = t.client.DeleteSubject(ctx, subject, sr.DeleteHow(t.permanent))
	default:
		err = t.client.DeleteSchema(ctx, subject, t.version, sr.DeleteHow(t.permanent))
	}
	if err != nil {
		return err
	}
	return t.printf(map[string]any{"subject": subject, "versions": versions, "permanent": t.permanent},
		"Deleted %d version(s) of %s.", len(versions), subject)
}

func (t *schemaCommand) compatibility(ctx context.Context, subject string) (err error) {
	var set sr.SetCompatibility
	switch level := strings.ToUpper(t.level); {
	case level == "":
	case level == "DEFAULT":
		err = t.client.ResetCompatibility(ctx, subject)[0].Err
	case set.Level.UnmarshalText([]byte(level)) != nil:
		err = cli.Usagef("--set %q is not a compatibility level", t.level)
	default:
		err = t.client.SetCompatibility(ctx, set, subject)[0].Err
	}
	if err != nil {
		return err
	}
	r := t.client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0]
	if r.Err != nil {
		return r.Err
	}
	return t.printf(map[string]any{"subject": subject, "compatibility": r.Level}, "%s", r.Level)
}
