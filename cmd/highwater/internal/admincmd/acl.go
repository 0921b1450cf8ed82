package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// newACL returns the `acl` command.
func newACL() *cobra.Command {
	return cli.Group("acl", "Manage what each principal may do",
		newACLSubcommand(admin.CreateACLs, &cobra.Command{
			Use: "add", Short: "Allow or deny operations on resources",
			Example: `  highwater acl add --user alice --operation read --topic orders --group billing
  highwater acl add --user bob --operation write,create --topic bob. --prefixed --host 10.0.0.0/8`,
		}),
		newACLSubcommand(admin.ACLs, &cobra.Command{
			Use: "list", Short: "List ACLs, or those that apply to a resource",
			Example: "  highwater acl list --topic orders",
		}),
		newACLSubcommand(admin.DeleteACLs, &cobra.Command{
			Use: "delete", Short: "Delete the ACLs that match all the given flags",
			Long: `Delete and print the matching ACLs that allow or, with --deny, those that deny. Fail if none
matches.`,
			Example: "  highwater acl delete --user alice --topic orders",
		}))
}

type aclOptions struct {
	options
	user, principal, host                    string
	operations, topics, groups, transactions []string
	cluster, prefixed, deny                  bool
}

func newACLSubcommand(
	do func(context.Context, kmsg.Requestor, ...admin.ACL) ([]admin.ACL, error), cmd *cobra.Command,
) *cobra.Command {
	o, f := &aclOptions{}, cmd.Flags()
	f.StringVar(&o.user, "user", "", "`NAME` of the user, or * for everyone")
	f.StringVar(&o.principal, "principal", "", "`TYPE:NAME`, instead of --user")
	f.StringVar(&o.host, "host", "", "the client's IP `ADDRESS` or CIDR range (default any)")
	f.StringSliceVar(&o.operations, "operation", nil, "`LIST` of "+operationNames)
	f.StringArrayVar(&o.topics, "topic", nil, "topic `NAME`, or * for all (repeatable)")
	f.StringArrayVar(&o.groups, "group", nil, "group `ID`, or * for all (repeatable)")
	f.StringArrayVar(&o.transactions, "transactional-id", nil, "transactional `ID`, or * for all (repeatable)")
	f.BoolVar(&o.cluster, "cluster", false, "the cluster itself")
	f.BoolVar(&o.prefixed, "prefixed", false, "the names are prefixes")
	f.BoolVar(&o.deny, "deny", false, "ACLs that deny, which override those that allow")
	o.addCommonFlags(cmd)
	if cmd.Name() == "delete" {
		o.AddDryRunFlag(cmd, "print the ACLs that would be deleted")
	}
	cmd.Args = cli.ExactArgs(0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		acls, err := o.parse(cmd)
		if err != nil {
			return cli.Usagef("acl %s: %w", cmd.Name(), err)
		}
		if o.IsDryRun() {
			do = admin.ACLs
		}
		return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
			acls, err = do(ctx, cl, acls...)
			if err != nil {
				return err
			}
			if len(acls) == 0 && cmd.Name() == "delete" {
				return errors.New("no ACL matches: see 'highwater acl list', and check --prefixed and --deny")
			}
			return o.Print(cmd.OutOrStdout(), acls, func(w io.Writer) { printACLs(w, acls) })
		})
	}
	return cmd
}

const operationNames = "read, write, create, delete, alter, describe, describe-configs, alter-configs, " +
	"cluster-action, idempotent-write, two-phase-commit or all"

// parse returns an ACL or a filter for each combination of resource and operation.
func (o *aclOptions) parse(cmd *cobra.Command) (acls []admin.ACL, _ error) {
	// An empty value, as from an unset shell variable, would otherwise match everything.
	for name, n := range map[string]int{
		"user": len(o.user), "principal": len(o.principal), "host": len(o.host), "operation": len(o.operations),
	} {
		if n == 0 && cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s is empty", name)
		}
	}
	base := o.base(cmd.Name())
	resources := o.resources(base)
	switch adding := cmd.Name() == "add"; {
	case slices.Contains(slices.Concat(o.topics, o.groups, o.transactions), ""):
		return nil, errors.New("a resource name is empty")
	case o.user != "" && o.principal != "":
		return nil, errors.New("use either --user or --principal")
	case adding && (base.Principal == "" || resources == nil || o.operations == nil):
		return nil, errors.New("needs --user, --operation, and --topic, --group, --transactional-id or --cluster")
	case cmd.Name() == "delete" && base.Principal == "" && resources == nil:
		return nil, errors.New("needs a principal or a resource")
	case resources == nil:
		resources = append(resources, base)
		if !o.prefixed {
			resources[0].Pattern = kmsg.ACLResourcePatternTypeAny
		}
	}
	if o.operations == nil {
		return resources, nil
	}
	for _, name := range o.operations {
		var op admin.Operation
		if err := op.UnmarshalText([]byte(name)); err != nil {
			return nil, fmt.Errorf("operation %q is not %s", name, operationNames)
		}
		for _, a := range resources {
			a.Operation = op
			if err := a.Check(); err != nil && cmd.Name() == "add" {
				return nil, err
			}
			acls = append(acls, a)
		}
	}
	return acls, nil
}

// base returns the fields that all ACLs of a command share.
func (o *aclOptions) base(command string) admin.ACL {
	a := admin.ACL{
		Principal: o.principal, Host: o.host,
		Permission: kmsg.ACLPermissionTypeAllow, Pattern: kmsg.ACLResourcePatternTypeLiteral,
	}
	switch command {
	case "add":
		a.Host = cmp.Or(a.Host, event.ACLWildcard)
	case "list":
		a.Permission, a.Pattern = kmsg.ACLPermissionTypeAny, kmsg.ACLResourcePatternTypeMatch
	}
	if o.user != "" {
		a.Principal = event.UserPrefix + strings.TrimPrefix(o.user, event.UserPrefix)
	}
	if o.deny {
		a.Permission = kmsg.ACLPermissionTypeDeny
	}
	if o.prefixed {
		a.Pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	return a
}

func (o *aclOptions) resources(base admin.ACL) (acls []admin.ACL) {
	add := func(kind kmsg.ACLResourceType, names ...string) {
		for _, name := range names {
			base.Resource, base.Name = kind, name
			acls = append(acls, base)
		}
	}
	add(kmsg.ACLResourceTypeTopic, o.topics...)
	add(kmsg.ACLResourceTypeGroup, o.groups...)
	add(kmsg.ACLResourceTypeTransactionalId, o.transactions...)
	if o.cluster {
		add(kmsg.ACLResourceTypeCluster, event.ACLClusterName)
	}
	return acls
}

func printACLs(w io.Writer, acls []admin.ACL) {
	cli.Table(w, func(row func(...any)) {
		row("PRINCIPAL", "HOST", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME")
		for _, a := range acls {
			row(a.Principal, a.Host, a.Permission, a.Operation, a.Resource, a.Pattern, a.Name)
		}
	})
}
