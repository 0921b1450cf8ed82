package profilecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/sasl"
)

// NewCommand returns the `profile` command.
func NewCommand() *cobra.Command {
	cmd := cli.Group("profile", "Remember clusters and their credentials",
		newCreate(), newUse(), newList(), newPrint(), newDelete())
	cmd.Long = `A profile holds the addresses of a cluster and the settings to connect to it. Commands use the
current profile, unless --profile, --command-config, $` + cli.ProfileEnv + ` or
$` + cli.ConfigEnv + ` names another, or --bootstrap-server names another cluster. No variable
overrides a profile that --profile names.

Each profile is a properties file in $XDG_CONFIG_HOME/highwater/profiles, which you may edit.`
	return cmd
}

// profile describes a profile without its secrets.
type profile struct {
	Name      string   `json:"name"`
	Current   bool     `json:"current"`
	Bootstrap []string `json:"bootstrap_servers"`
	User      string   `json:"user,omitempty"`
	File      string   `json:"file"`
	Error     string   `json:"error,omitempty"` // why the file cannot be read
}

// withProfiles adapts a function that needs the user's profiles to cobra.
func withProfiles(run func(*cobra.Command, cli.Profiles, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		profiles, err := cli.UserProfiles()
		if err != nil {
			return err
		}
		return run(cmd, profiles, args)
	}
}

type createOptions struct {
	out                           cli.Output
	from, like, user, passwordSrc string
	bootstrap, set                []string
	use                           bool
}

func newCreate() *cobra.Command {
	o := &createOptions{}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a profile",
		Long: `Create a profile from a client file or another profile, and from the other flags, which take
precedence. It refers to certificate files where they are, and stores a password with the mode
0600. The first profile becomes the current one.`,
		Example: `  highwater profile create prod --from highwater-cluster/admin/client.properties
  highwater profile create shop --like prod --user shop --password-file shop.password
  highwater profile create test --bootstrap test1:9092,test2:9092 --use`,
		Args: cli.ExactArgs(1),
		RunE: withProfiles(o.run),
	}
	o.out.AddOutputFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&o.from, "from", "", "copy the settings of this properties `FILE`")
	f.StringVar(&o.like, "like", "", "copy the settings of this `PROFILE`")
	f.StringSliceVarP(&o.bootstrap, "bootstrap", "b", nil, "bootstrap brokers, as `HOST:PORT`,...")
	f.StringVar(&o.user, "user", "", "`NAME` of the SASL user; needs --password-file")
	f.StringVar(&o.passwordSrc, "password-file", "", "`FILE` with the password, or - for standard input")
	f.StringArrayVar(&o.set, "set", nil, "a client setting, as `KEY=VALUE`; may be repeated")
	f.BoolVar(&o.use, "use", false, "make it the current profile")
	return cmd
}

func (o *createOptions) run(cmd *cobra.Command, profiles cli.Profiles, args []string) error {
	path, err := profiles.Path(args[0])
	if err != nil {
		return err
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fmt.Errorf("the profile %q already exists: edit %s, or delete it first", args[0], path))
	}
	s, err := o.collect(cmd, profiles)
	if err != nil {
		return cli.Usagef("profile create: %w", err)
	}
	existing, err := profiles.List()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(profiles), 0o700); err != nil {
		return err
	}
	if err := cli.ReplaceFile(path, []byte(s.Properties())); err != nil {
		return err
	}
	p := profile{
		Name: args[0], Current: o.use || len(existing) == 0,
		Bootstrap: s.BootstrapServers(), User: s.User(), File: path,
	}
	if p.Current {
		if err := profiles.Use(p.Name); err != nil {
			return err
		}
		warnOfVariables(cmd, profiles)
	}
	return o.out.Print(cmd.OutOrStdout(), p, func(w io.Writer) {
		cli.Linef(w, "created the profile %s in %s", p.Name, path)
		if p.Current {
			cli.Linef(w, "commands now use %s (%s)", p.Name, strings.Join(p.Bootstrap, ","))
		}
	})
}

// collect returns the valid settings that the flags describe.
func (o *createOptions) collect(cmd *cobra.Command, profiles cli.Profiles) (s cli.Settings, err error) {
	source := o.from
	switch {
	case o.from != "" && o.like != "":
		return nil, errors.New("use either --from or --like")
	case (o.user == "") != (o.passwordSrc == ""):
		return nil, errors.New("--user and --password-file need each other")
	case o.like != "":
		source, err = profiles.Find(o.like)
	}
	s = cli.Settings{}
	if source != "" {
		err = s.Read(source)
	}
	if err != nil {
		return nil, err
	}
	if len(o.bootstrap) > 0 {
		s[cli.KeyBootstrap] = strings.Join(o.bootstrap, ",")
		delete(s, cli.KeyRegistry) // It is that of the other brokers.
	}
	if o.user != "" {
		password, err := readPassword(cmd, o.passwordSrc)
		if err != nil {
			return nil, fmt.Errorf("--password-file: %w", err)
		}
		s.SetLogin(o.user, password)
	}
	for _, setting := range o.set {
		key, value, ok := strings.Cut(setting, "=")
		if !ok {
			return nil, fmt.Errorf("--set needs KEY=VALUE, not %q", setting)
		}
		if err := s.Set(key, value); err != nil {
			return nil, fmt.Errorf("--set: %w", err)
		}
	}
	if len(s.BootstrapServers()) == 0 {
		return nil, fmt.Errorf("%s is missing: name the brokers with --bootstrap", cli.KeyBootstrap)
	}
	if err := s.MakePathsAbsolute(filepath.Dir(source)); err != nil {
		return nil, err
	}
	return s, s.Check()
}

func readPassword(cmd *cobra.Command, file string) (string, error) {
	if file == "-" {
		return sasl.ReadSecret(cmd.InOrStdin())
	}
	return sasl.ReadSecretFile(file)
}

func newUse() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:     "use NAME",
		Short:   "Make a profile the current one; " + cli.NoProfile + " selects no profile",
		Example: "  highwater profile use prod\n  highwater profile use " + cli.NoProfile,
		Args:    cli.ExactArgs(1),
		RunE: withProfiles(func(cmd *cobra.Command, profiles cli.Profiles, args []string) error {
			name := args[0]
			if name != cli.NoProfile {
				if _, err := profiles.Find(name); err != nil {
					return err
				}
			}
			if err := profiles.Use(name); err != nil {
				return err
			}
			warnOfVariables(cmd, profiles)
			return out.Print(cmd.OutOrStdout(), map[string]string{"current": name},
				func(w io.Writer) { cli.Linef(w, "current profile: %s", name) })
		}),
	}
	out.AddOutputFlag(cmd)
	return cmd
}

// warnOfVariables names the environment variables that keep commands from using the current profile as it is stored.
func warnOfVariables(cmd *cobra.Command, profiles cli.Profiles) {
	var current cli.Settings
	name, _ := profiles.Current() // Without a readable profile, every variable that is set is named.
	if path, err := profiles.Find(name); err == nil {
		current, _ = cli.ReadProfile(path)
	}
	for _, variable := range current.OverridingVariables() {
		cli.Linef(cmd.ErrOrStderr(), "warning: $%s takes precedence in this shell: unset it", variable)
	}
}

func newList() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the profiles; exit 15 if one cannot be read",
		Example: "  highwater profile list",
		Args:    cli.ExactArgs(0),
		RunE: withProfiles(func(cmd *cobra.Command, profiles cli.Profiles, _ []string) error {
			list, err := describeAll(profiles)
			if err != nil {
				return err
			}
			warnOfVariables(cmd, profiles)
			if err := out.Print(cmd.OutOrStdout(), list, func(w io.Writer) { printList(w, list) }); err != nil {
				return err
			}
			for _, p := range list {
				if p.Error != "" {
					return cli.WithCode(cli.ExitPartial, "the profile %s cannot be read: %s", p.Name, p.Error)
				}
			}
			return nil
		}),
	}
	out.AddOutputFlag(cmd)
	return cmd
}

func describeAll(profiles cli.Profiles) ([]profile, error) {
	names, err := profiles.List()
	if err != nil {
		return nil, err
	}
	current, err := profiles.Current()
	list := []profile{}
	for _, name := range names {
		s := cli.Settings{}
		path, readErr := profiles.Path(name)
		if readErr == nil {
			s, readErr = cli.ReadProfile(path)
		}
		p := profile{Name: name, Current: name == current, Bootstrap: s.BootstrapServers(), User: s.User(), File: path}
		if readErr != nil {
			p.Error = readErr.Error()
		}
		list = append(list, p)
	}
	return list, err
}

func printList(w io.Writer, list []profile) {
	cli.Table(w, func(row func(...any)) {
		row("CURRENT", "NAME", "USER", "BROKERS")
		for _, p := range list {
			mark := ""
			if p.Current {
				mark = "*"
			}
			row(mark, p.Name, cmp.Or(p.User, "-"), strings.Join(p.Bootstrap, ","))
		}
	})
}

var formats = map[string]func(cli.Settings) (string, error){
	"java": cli.Settings.Java, "librdkafka": cli.Settings.Librdkafka, "franz-go": cli.Settings.FranzGo,
}

func newPrint() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "print (java | librdkafka | franz-go)",
		Short: "Print the settings of a profile for a client library, including its password",
		Long: `Print a properties file for the Java client or for librdkafka, which kcat and the clients for Python
and .NET use, or a Go file with the options for franz-go. Copy the certificate files that it names too.
librdkafka before 2.6.1 cannot log in with SCRAM: change sasl.mechanism to PLAIN for it.`,
		Example: `  highwater profile print java --profile shop >client.properties
  highwater profile print librdkafka --profile shop >librdkafka.properties`,
		Args: cli.ExactArgs(1),
	}
	name := cli.AddProfileFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		format := formats[args[0]]
		if format == nil {
			return cli.Usagef("profile print: the client must be java, librdkafka or franz-go, not %q", args[0])
		}
		t, err := cli.ChooseTarget(*name, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		if t.File == "" {
			return cli.Usagef("no profile is current: name one with --profile, or run 'highwater profile create'")
		}
		s, err := t.Settings()
		if err != nil {
			return err
		}
		if err := s.Check(); err != nil {
			return cli.Usagef("%s: %w", t.File, err)
		}
		text, err := format(s)
		if err != nil {
			return fmt.Errorf("%s: %w", t.File, err)
		}
		return out.Print(cmd.OutOrStdout(), map[string]string{"client": args[0], "settings": text},
			func(w io.Writer) { cli.Linef(w, "%s", strings.TrimSuffix(text, "\n")) })
	}
	out.AddOutputFlag(cmd)
	return cmd
}

func newDelete() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a profile, but not the files that it names",
		Example: "  highwater profile delete test",
		Args:    cli.ExactArgs(1),
		RunE: withProfiles(func(cmd *cobra.Command, profiles cli.Profiles, args []string) error {
			path, err := profiles.Find(args[0])
			if err != nil {
				return err
			}
			current, err := profiles.Current()
			if err == nil && current == args[0] {
				err = profiles.Use(cli.NoProfile)
			}
			if err != nil {
				return err
			}
			if err := os.Remove(path); err != nil {
				return err
			}
			return out.Print(cmd.OutOrStdout(), map[string]string{"deleted": args[0]},
				func(w io.Writer) { cli.Linef(w, "deleted the profile %s", args[0]) })
		}),
	}
	out.AddOutputFlag(cmd)
	return cmd
}
