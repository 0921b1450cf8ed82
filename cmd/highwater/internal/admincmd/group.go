package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

// newGroup returns the `group` command.
func newGroup() *cobra.Command {
	return cli.Group("group", "Inspect and change consumer, streams and share groups",
		newGroupList(), newGroupDescribe(), newGroupReset(), newGroupDelete(), newGroupConfig(), newGroupSkip())
}

// groupOptions holds the flags that all subcommands have.
type groupOptions struct {
	options
	regex string
}

func (o *groupOptions) addFlags(cmd *cobra.Command) {
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&o.regex, "regex", "", "select the groups whose whole name matches this `EXPRESSION` (RE2)")
}

func (o *groupOptions) pattern() (p groups.Pattern, err error) {
	if o.regex != "" {
		p, err = groups.ParsePattern(o.regex)
		if err != nil {
			return p, cli.Usagef("--regex: %w", err)
		}
	}
	return p, nil
}

// forSelected calls fn with the distinct groups that the arguments or --regex select.
func (o *groupOptions) forSelected(
	cmd *cobra.Command, args []string, fn func(ctx context.Context, cl *kgo.Client, names []string) error,
) error {
	if (len(args) == 0) == (o.regex == "") {
		return cli.Usagef("group %s: give either group names or --regex", cmd.Name())
	}
	for _, name := range args {
		if err := cli.CheckGroupName(name); err != nil {
			return err
		}
	}
	pattern, err := o.pattern()
	if err != nil {
		return err
	}
	return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		if len(args) > 0 {
			return fn(ctx, cl, slices.Compact(slices.Sorted(slices.Values(args))))
		}
		list, err := groups.List(ctx, cl, pattern)
		if err != nil {
			return err
		}
		if len(list) == 0 {
			return fmt.Errorf("no group's whole name matches %q\nList them with: highwater group list", o.regex)
		}
		return fn(ctx, cl, groups.Names(list))
	})
}

// failures collects the errors of a command that continues after one.
type failures []error

func (f *failures) add(group string, err error) {
	if err != nil {
		*f = append(*f, fmt.Errorf("group %q: %w", group, err))
	}
}

func (f *failures) join(errs ...error) error { return errors.Join(append(errs, *f...)...) }

func optional[T any](v *T) string {
	if v == nil {
		return "-"
	}
	return cli.Text(fmt.Sprint(*v))
}

func age(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	return (time.Duration(*seconds) * time.Second).String()
}
