package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/textfile"
)

// A profile is a client file with a name, in the user's configuration directory
// (docs/internals/design/cluster.md#deployment).

const (
	// ProfileEnv is the environment variable that stands in for --profile.
	ProfileEnv = "HIGHWATER_CLIENT_PROFILE"
	// NoProfile is the name that selects no profile.
	NoProfile = "none"

	profileSuffix = ".properties"
	currentFile   = "current"
	// loadsCluster is the annotation of LoadsCluster.
	loadsCluster = "loads-cluster"
)

var profileName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// Profiles is the directory with a user's profiles. It need not exist.
type Profiles string

// UserProfiles returns the profiles of this user. It fails if the user has no home directory.
func UserProfiles() (Profiles, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("profiles need a directory: %w", err)
	}
	return Profiles(filepath.Join(dir, "highwater", "profiles")), nil
}

// Path returns the file of a profile, which need not exist.
func (d Profiles) Path(name string) (string, error) {
	if !profileName.MatchString(name) || name == NoProfile {
		return "", Usagef("%q cannot name a profile: use up to 64 letters, digits, '.', '_' and '-', and not %q",
			name, NoProfile)
	}
	return filepath.Join(string(d), name+profileSuffix), nil
}

// Find returns the file of an existing profile.
func (d Profiles) Find(name string) (string, error) {
	path, err := d.Path(name)
	if err != nil {
		return "", err
	}
	if _, err = os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	names, _ := d.List() // The suggestion is optional.
	return "", Usagef("the profile %q does not exist in %s%s\nChoose another with 'highwater profile use', or "+
		"create it with 'highwater profile create'", name, d, config.DidYouMean(name, names))
}

// List returns the names of the profiles, sorted.
func (d Profiles) List() (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), profileSuffix); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Current returns the name that Use has stored, or NoProfile.
func (d Profiles) Current() (string, error) {
	text, err := textfile.Read(filepath.Join(string(d), currentFile), 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return NoProfile, nil
	}
	return cmp.Or(strings.TrimSpace(string(text)), NoProfile), err
}

// Use makes name, which may be NoProfile, the current profile.
func (d Profiles) Use(name string) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	return ReplaceFile(filepath.Join(string(d), currentFile), []byte(name+"\n"))
}

// ReplaceFile gives path the content data and the mode 0600, durably. A reader sees the old or the new content.
func ReplaceFile(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // The first error is the one to report.
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return files.SyncPath(filepath.Dir(path))
}

// ReadProfile returns the settings in the file of a profile, without those of the environment.
func ReadProfile(path string) (Settings, error) {
	s := Settings{}
	err := s.Read(path)
	if err == nil && len(s.BootstrapServers()) == 0 { // The default address may be another cluster's.
		err = fmt.Errorf("%s is missing, so the profile names no cluster", KeyBootstrap)
	}
	return s, err
}

// Target is the client file that a command uses. With the zero value, all settings come from the environment.
type Target struct {
	File    string // "" for none
	Profile string // "" unless File is a profile
	origin  origin
	stored  Settings // the content of File
}

// origin is what has selected a file.
type origin uint8

const (
	fromNothing  origin = iota
	fromCurrent         // `profile use`
	fromVariable        // ConfigEnv or ProfileEnv
	fromFlag            // --command-config or --profile
)

// describe names the file of t in a message.
func (t Target) describe() string {
	if t.Profile != "" {
		return "the profile " + t.Profile
	}
	return t.File
}

// ChooseTarget returns the file of the first of these that is set: the flag --profile, whose value the caller passes,
// the variables that select a file, and the current profile. It does not return the current profile if the environment
// names brokers that the profile lacks. It reports conflicts with the environment to warnings.
func ChooseTarget(profile string, warnings io.Writer) (Target, error) {
	t, err := findTarget("", profile)
	if err != nil {
		return t, err
	}
	if err := t.checkVariables(); err != nil {
		return t, err
	}
	if foreign := t.findForeignInEnvironment(); t.origin == fromCurrent && foreign != "" {
		t.warnOfSkip(warnings, t.describeSkip(foreign, KeyBootstrap))
		return Target{}, nil
	}
	t.warnOfConflicts(warnings)
	return t, nil
}

// findTarget selects and reads a file, given the values of --command-config and --profile.
func findTarget(file, profile string) (t Target, err error) {
	switch {
	case file != "" && profile != "":
		return t, Usagef("use either --command-config or --profile")
	case file != "" || profile != "":
		t = Target{File: file, Profile: profile, origin: fromFlag}
	case os.Getenv(ConfigEnv) != "":
		t = Target{File: os.Getenv(ConfigEnv), origin: fromVariable}
	case os.Getenv(ProfileEnv) != "":
		t = Target{Profile: os.Getenv(ProfileEnv), origin: fromVariable}
	default:
		t.origin = fromCurrent
	}
	if t.File == "" {
		return t.readProfile()
	}
	t.stored = Settings{}
	if err := t.stored.Read(t.File); err != nil {
		return t, settingsError(t.File, err)
	}
	return t, nil
}

// readProfile returns t with the file and the settings of its profile, or the zero value if it has none.
func (t Target) readProfile() (Target, error) {
	profiles, err := UserProfiles()
	if t.Profile == NoProfile || t.origin == fromCurrent && err != nil { // No home directory means no current profile.
		return Target{}, nil
	}
	if t.origin == fromCurrent {
		t.Profile, err = profiles.Current()
	}
	if err != nil || t.Profile == NoProfile {
		return Target{}, err
	}
	t.File, err = profiles.Find(t.Profile)
	if err != nil {
		return t, err
	}
	t.stored, err = ReadProfile(t.File)
	if err != nil {
		return t, settingsError(t.File, err)
	}
	return t, nil
}

// LoadsCluster marks a command that puts load on its cluster, so that it names the cluster as destructive ones do.
// Any of the flags in local makes it ignore the current profile.
func LoadsCluster(cmd *cobra.Command, local ...string) {
	cmd.Annotations = map[string]string{loadsCluster: strings.Join(local, " ")}
}

// AddProfiles gives --profile to each command below cmd that has --command-config. Before such a command runs, the
// chosen file becomes its Target, and the file's bootstrap.servers become the value of its flag.
func AddProfiles(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		AddProfiles(sub)
	}
	if cmd.Flags().Lookup(configFlag) == nil {
		return
	}
	profile := AddProfileFlag(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		skipped, err := applyTarget(cmd, *profile)
		if err != nil {
			return err
		}
		err = run(cmd, args)
		if skipped != "" && mayLackSettings(cmd.Context(), err) {
			return fmt.Errorf("%w\n%s", err, skipped)
		}
		return err
	}
}

// AddProfileFlag registers --profile.
func AddProfileFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("profile", "",
		"`NAME` of the profile to use, or "+NoProfile+" (default $"+ProfileEnv+", or the current one)")
}

// applyTarget sets the flags of cmd. If the command line has made it leave the current profile out, it says why.
func applyTarget(cmd *cobra.Command, profile string) (skipped string, err error) {
	flags, warnings := cmd.Flags(), cmd.ErrOrStderr()
	if flags.Changed(bootstrapServerFlag) {
		given := flags.Lookup(bootstrapServerFlag).Value.(pflag.SliceValue)
		if err := given.Replace(NormalizeAddresses(given.GetSlice())); err != nil {
			return "", err
		}
	}
	value := flags.Lookup(configFlag).Value.(*configValue)
	if flags.Changed("profile") && profile == "" || flags.Changed(configFlag) && value.file == "" {
		return "", Usagef("--profile or --command-config is empty, perhaps because of an unset variable: " +
			"give it a value, or leave it out")
	}
	t, err := findTarget(value.file, profile)
	if err != nil {
		return "", err
	}
	if t.origin == fromCurrent && slices.ContainsFunc(strings.Fields(cmd.Annotations[loadsCluster]), flags.Changed) {
		return "", nil
	}
	hasAddress := flags.Changed(addressFlag(cmd))
	if !hasAddress {
		err = t.checkVariables()
	}
	if err == nil && t.Profile != "" && t.origin != fromFlag {
		skipped, err = t.checkAddresses(flags)
	}
	if err != nil {
		return "", err
	}
	if skipped != "" && !hasAddress && destroysOrLoads(cmd) {
		return "", Usagef("the profile %s and the environment name different clusters, and this command can change "+
			"either: add --profile %[1]s, or --profile %s for the cluster of the environment", t.Profile, NoProfile)
	}
	if skipped != "" {
		if t.origin == fromVariable || !hasAddress { // A variable is one side of the conflict.
			t.warnOfSkip(warnings, skipped)
			skipped = ""
		}
		t = Target{}
	}
	t.warnOfConflicts(warnings)
	*value.target = t
	return skipped, t.setAddresses(cmd)
}

// destroysOrLoads reports whether cmd can destroy something in its cluster, or puts load on it.
func destroysOrLoads(cmd *cobra.Command) bool {
	_, loads := cmd.Annotations[loadsCluster]
	return loads || cmd.Flags().Lookup(dryRunFlag) != nil
}

// addressFlag returns the flag that says which cluster cmd contacts.
func addressFlag(cmd *cobra.Command) string {
	if cmd.Flags().Lookup(bootstrapServerFlag) == nil {
		return registryFlag
	}
	return bootstrapServerFlag
}

// setAddresses gives cmd the brokers of t unless a flag names others, and prints the cluster if cmd can harm it.
func (t Target) setAddresses(cmd *cobra.Command) error {
	flags := cmd.Flags()
	s, err := t.Settings()
	if err != nil {
		return err
	}
	flag := addressFlag(cmd)
	if flags.Changed(flag) {
		t.warnOfReplacedBrokers(cmd)
		return nil
	}
	addresses, listed := strings.Join(s.BootstrapServers(), ","), t.stored.BootstrapServers()
	if flag == registryFlag {
		addresses, listed = t.registryURL(s), strings.Split(t.stored[KeyRegistry], ",")
	}
	if addresses == "" {
		return nil
	}
	if destroysOrLoads(cmd) {
		name := cmp.Or(t.Profile, t.File)
		if _, foreign := matchAddresses(strings.Split(addresses, ","), listed); foreign != "" {
			name = "from the environment"
		}
		Linef(cmd.ErrOrStderr(), "cluster: %s (%s)", name, addresses)
	}
	if flag == registryFlag {
		return nil
	}
	return flags.Set(bootstrapServerFlag, addresses)
}
