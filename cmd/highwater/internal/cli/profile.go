package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/server/config"
)

// A profile is a client file with a name, in the user's configuration directory (ADR 0157).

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
	text, err := os.ReadFile(filepath.Join(string(d), currentFile))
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
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes the entries of a directory durable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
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

// Target is the client file that a command uses.
type Target struct {
	File    string // "" for none
	Profile string // "" unless File is a profile
	// implicit means that only `profile use` has selected it.
	implicit bool
	// stored has the settings of a profile.
	stored Settings
}

// ChooseTarget returns the file of the first of these that is set: the flags --command-config and --profile, whose
// values the caller passes, their environment variables, and the current profile. It does not return the current
// profile if the environment names brokers that the profile lacks.
func ChooseTarget(file, profile string) (Target, error) {
	t, err := findTarget(file, profile)
	if err == nil && t.implicit && t.findForeignInEnvironment() != "" {
		return Target{}, nil
	}
	return t, err
}

func findTarget(file, profile string) (Target, error) {
	if file != "" && profile != "" {
		return Target{}, Usagef("use either --command-config or --profile")
	}
	if profile == "" {
		file = cmp.Or(file, os.Getenv(ConfigEnv))
		profile = os.Getenv(ProfileEnv)
	}
	if file != "" || profile == NoProfile {
		return Target{File: file}, nil
	}
	t := Target{Profile: profile, implicit: profile == ""}
	profiles, err := UserProfiles()
	if t.implicit && err != nil { // A user without a home directory has no current profile.
		return Target{}, nil
	}
	if t.implicit {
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
// chosen file and its bootstrap.servers become the values of its flags.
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

// applyTarget sets the flags of cmd. If it leaves the current profile out, it says why.
func applyTarget(cmd *cobra.Command, profile string) (skipped string, err error) {
	flags := cmd.Flags()
	t, err := findTarget(flags.Lookup(configFlag).Value.String(), profile)
	if err != nil {
		return "", err
	}
	if t.implicit && slices.ContainsFunc(strings.Fields(cmd.Annotations[loadsCluster]), flags.Changed) {
		return "", nil
	}
	if t.implicit {
		skipped, err = t.checkAddresses(flags)
	}
	if err != nil {
		return "", err
	}
	if skipped != "" {
		t = Target{}
	}
	return skipped, t.setFlags(cmd)
}

func (t Target) setFlags(cmd *cobra.Command) error {
	flags := cmd.Flags()
	s, err := LoadSettings(t.File)
	if err != nil {
		return err
	}
	servers := s.BootstrapServers()
	addressFlag := bootstrapServerFlag
	if flags.Lookup(addressFlag) == nil {
		addressFlag = registryFlag
	}
	if err := flags.Set(configFlag, t.File); err != nil {
		return err
	}
	if flags.Changed(addressFlag) || len(servers) == 0 {
		return nil
	}
	if _, loads := cmd.Annotations[loadsCluster]; loads || flags.Lookup(dryRunFlag) != nil {
		addresses := strings.Join(servers, ",")
		if addressFlag == registryFlag {
			addresses = cmp.Or(s.registryURL(), addresses)
		}
		Linef(cmd.ErrOrStderr(), "cluster: %s (%s)", cmp.Or(t.Profile, t.File, "from the environment"), addresses)
	}
	if addressFlag != bootstrapServerFlag {
		return nil
	}
	return flags.Set(bootstrapServerFlag, strings.Join(servers, ","))
}
