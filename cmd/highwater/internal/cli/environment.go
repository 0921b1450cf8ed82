package cli

import (
	"cmp"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/highwater-log/highwater/server/config"
)

// A variable may be left over from work on another cluster. It therefore never changes a file that the command line
// names, and a command says so whenever a variable and a file disagree.

// envName returns the environment variable for a key of a client file.
func envName(key string) string { return config.EnvName("client." + key) }

// lookupVariable returns the value that the environment has for a key. An empty address counts as none, because the
// default address would otherwise replace that of a file.
func lookupVariable(key string) (value string, set bool) {
	value, set = os.LookupEnv(envName(key))
	if isAddressKey(key) {
		set = strings.Trim(value, ", ") != ""
	}
	return value, set
}

func isAddressKey(key string) bool { return key == KeyBootstrap || key == KeyRegistry }

// loginKeys are the keys that a file may leave to the environment, to keep its secrets off the disk.
var loginKeys = []string{keyUser, keyPassword, keyJAAS, keyTokenFile, keyClientID, keyClientSecret}

// takesVariable reports whether the environment may set a key of t.
func (t Target) takesVariable(key string) bool {
	switch {
	case t.origin != fromFlag:
		return true
	case t.stored.effective(key) != "":
		return false
	case isAddressKey(key):
		return len(t.stored.BootstrapServers()) == 0
	}
	return slices.Contains(loginKeys, key) && t.stored.protocol().SASL()
}

// Settings returns the settings of the file, if any, with the variables that apply to it. It does not open the files
// that they name.
func (t Target) Settings() (Settings, error) {
	p := Settings{}
	maps.Copy(p, t.stored)
	for _, key := range clientKeys {
		if value, set := lookupVariable(key); set && t.takesVariable(key) {
			p[key] = value
		}
	}
	if err := p.checkAddresses(); err != nil {
		return nil, settingsError(t.File, err)
	}
	return p, nil
}

// registryURL returns the registry of p, the settings of t, or "". The variable comes last, because it may be meant for
// another cluster.
func (t Target) registryURL(p Settings) string {
	if !t.takesVariable(KeyRegistry) {
		return p[KeyRegistry]
	}
	return cmp.Or(p[KeyRegistry], os.Getenv(registryEnv))
}

// differingVariables calls found for each variable whose value for a key is not that of p.
func (p Settings) differingVariables(found func(variable, key string)) {
	for _, key := range clientKeys {
		if value, set := lookupVariable(key); set && value != p.effective(key) {
			found(envName(key), key)
		}
	}
	if os.Getenv(registryEnv) != "" && p[KeyRegistry] == "" {
		found(registryEnv, KeyRegistry)
	}
}

// OverridingVariables returns the variables that keep commands from using p, the current profile, as it is stored.
func (p Settings) OverridingVariables() (variables []string) {
	for _, variable := range []string{ConfigEnv, ProfileEnv} {
		if os.Getenv(variable) != "" {
			variables = append(variables, variable)
		}
	}
	p.differingVariables(func(variable, _ string) { variables = append(variables, variable) })
	return variables
}

// warnOfConflicts says which side wins wherever a variable and the file of t disagree. It omits the brokers of a file
// that no flag has named, because the caller has already dealt with those that the file lacks.
func (t Target) warnOfConflicts(w io.Writer) {
	t.stored.differingVariables(func(variable, key string) {
		switch {
		case !t.takesVariable(key):
			Linef(w, "warning: $%s is ignored, because the command line names %s", variable, t.describe())
		case key != KeyBootstrap && t.stored.effective(key) != "":
			Linef(w, "warning: $%s overrides %s of %s", variable, key, t.describe())
		}
	})
}

// warnOfSkip says why a command runs without the profile t, and names the variables with other addresses.
func (t Target) warnOfSkip(w io.Writer, reason string) {
	t.stored.differingVariables(func(variable, key string) {
		if isAddressKey(key) {
			reason += ", or unset $" + variable
		}
	})
	Linef(w, "warning: %s", reason)
}

// warnOfReplacedBrokers reports a --bootstrap-server whose brokers are not those of the variable, unless
// warnOfConflicts has reported that variable.
func (t Target) warnOfReplacedBrokers(cmd *cobra.Command) {
	value, set := lookupVariable(KeyBootstrap)
	if !set || !cmd.Flags().Changed(bootstrapServerFlag) || !t.takesVariable(KeyBootstrap) {
		return
	}
	given := cmd.Flags().Lookup(bootstrapServerFlag).Value.(pflag.SliceValue).GetSlice()
	if _, foreign := matchAddresses(given, Settings{KeyBootstrap: value}.BootstrapServers()); foreign != "" {
		Linef(cmd.ErrOrStderr(), "warning: $%s is ignored, because the command line names %s",
			envName(KeyBootstrap), foreign)
	}
}

// checkVariables fails if one variable has selected the file of t, and another names a broker that the file lacks.
func (t Target) checkVariables() error {
	foreign := t.findForeignInEnvironment()
	if t.origin != fromVariable || foreign == "" || len(t.stored.BootstrapServers()) == 0 {
		return nil
	}
	selector := ConfigEnv
	if t.Profile != "" {
		selector = ProfileEnv
	}
	return Usagef("$%s selects %s (%s), but $%s names %s: unset one of them",
		selector, t.describe(), t.stored[KeyBootstrap], envName(KeyBootstrap), foreign)
}
