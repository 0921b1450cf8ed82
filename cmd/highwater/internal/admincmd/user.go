package admincmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/sasl"
)

// newUser returns the `user` command.
func newUser() *cobra.Command {
	return cli.Group("user", "Manage the users of SASL listeners", newUserSet(), newUserList(), newUserDelete())
}

// userResult is the output of a change.
type userResult struct {
	Name     string `json:"name"`
	Password string `json:"password,omitempty"` // only if it was generated
}

type userSetOptions struct {
	options
	file       string
	generate   bool
	iterations int32
}

func newUserSet() *cobra.Command {
	o := &userSetOptions{}
	cmd := &cobra.Command{
		Use:   "set NAME (--generate | --password-file FILE)",
		Short: "Create a user or change its password",
		Long: `Set the user's password for SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN. Open connections stay
authenticated until connections.max.reauth.ms has passed.`,
		Example: `  highwater user set alice --generate
  printenv PASSWORD | highwater user set alice --password-file -`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	cmd.Flags().StringVar(&o.file, "password-file", "", "`FILE` with the password, or - for standard input")
	cmd.Flags().BoolVar(&o.generate, "generate", false, "generate a random password and print it")
	cmd.Flags().Int32Var(&o.iterations, "iterations", sasl.DefaultIterations, "`NUMBER` of hash iterations")
	o.addCommonFlags(cmd)
	return cmd
}

func (o *userSetOptions) run(cmd *cobra.Command, name string) (err error) {
	r, password := userResult{Name: name}, ""
	switch {
	case o.iterations < metadata.MinIterations || o.iterations > metadata.MaxIterations:
		return cli.Usagef("--iterations must be %d to %d, not %d",
			metadata.MinIterations, metadata.MaxIterations, o.iterations)
	case o.generate == (o.file != ""):
		return cli.Usagef("user set: use either --generate or --password-file")
	case o.generate:
		password = rand.Text()
		r.Password = password
	case o.file == "-":
		password, err = sasl.ReadSecret(cmd.InOrStdin())
	default:
		password, err = sasl.ReadSecretFile(o.file)
	}
	if err != nil {
		return cli.Usagef("--password-file: %w", err)
	}
	return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		if err := admin.SetPassword(ctx, cl, name, password, o.iterations); err != nil {
			return err
		}
		return o.Print(cmd.OutOrStdout(), r, func(w io.Writer) {
			if o.generate {
				cli.Linef(w, "%s", password)
			} else {
				cli.Linef(w, "set the password of user %s", name)
			}
		})
	})
}

func newUserList() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:     "list [NAME...]",
		Short:   "List users and their mechanisms",
		Example: "  highwater user list",
		RunE: func(cmd *cobra.Command, names []string) error {
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) ([]admin.User, error) {
				return admin.Users(ctx, cl, names...)
			}, printUsers)
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printUsers(w io.Writer, users []admin.User) {
	cli.Table(w, func(row func(...any)) {
		row("USER", "MECHANISM", "ITERATIONS")
		for _, u := range users {
			for _, c := range u.Credentials {
				row(u.Name, c.Mechanism, c.Iterations)
			}
		}
	})
}

func newUserDelete() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user",
		Long: `Delete the user's credentials. Every broker closes the connections and HTTP requests that have logged
in with its password. Its ACLs stay.`,
		Example: "  highwater user delete alice",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if o.IsDryRun() {
					return previewDeleteUser(ctx, cl, cmd.OutOrStdout(), &o.Output, args[0])
				}
				if err := admin.DeleteUser(ctx, cl, args[0]); err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), userResult{Name: args[0]}, func(w io.Writer) {
					cli.Linef(w, "deleted user %s", args[0])
				})
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show the credentials that would be deleted")
	return cmd
}

func previewDeleteUser(ctx context.Context, cl *kgo.Client, w io.Writer, out *cli.Output, name string) error {
	users, err := admin.Users(ctx, cl, name)
	if err != nil {
		return err
	}
	if len(users) == 0 {
		return fmt.Errorf("user %q does not exist", name)
	}
	return out.Print(w, users[0], func(w io.Writer) {
		cli.Linef(w, "would delete user %s and its %d credential(s)", name, len(users[0].Credentials))
	})
}
