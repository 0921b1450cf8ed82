package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/sr"
)

// Unless --profile names it, the user has not chosen a profile for this command. Its credentials then go only to the
// addresses that its file lists, wherever the command's addresses come from.

// checkAddresses says why the command must run without the profile t, or returns "". It gives the addresses in
// flags the spelling of the profile.
func (t Target) checkAddresses(flags *pflag.FlagSet) (skipped string, err error) {
	brokers, foreign := flags.Lookup(bootstrapServerFlag), t.findForeignInEnvironment()
	if flags.Changed(bootstrapServerFlag) {
		given := brokers.Value.(pflag.SliceValue)
		var own []string
		own, foreign = matchAddresses(given.GetSlice(), t.stored.BootstrapServers())
		err = given.Replace(own)
	}
	if foreign != "" {
		return t.describeSkip(foreign, KeyBootstrap), err
	}
	usesRegistry := brokers == nil || flags.Changed(decodeFlag) || flags.Changed(registryFlag)
	if err != nil || !usesRegistry {
		return "", err
	}

	registry := cmp.Or(flags.Lookup(registryFlag).Value.String(), os.Getenv(envName(KeyRegistry)),
		t.registryURL(t.stored))
	own, foreign := matchAddresses(strings.Split(cmp.Or(registry, defaultRegistry), ","),
		strings.Split(t.stored[KeyRegistry], ","))
	switch {
	case foreign == "" && flags.Changed(registryFlag):
		return "", flags.Set(registryFlag, strings.Join(own, ","))
	case foreign == "" && registry == strings.Join(own, ","):
		return "", nil
	case brokers == nil && registry != "":
		return t.describeSkip(registry, KeyRegistry), nil
	case t.stored.protocol().SASL():
		return "", Usagef("the profile %q does not list the schema registry %s, which therefore gets none "+
			"of its credentials: set %s in %s, or add --profile %[1]s", t.Profile, cmp.Or(registry, "of its cluster"),
			KeyRegistry, t.File)
	}
	return "", nil
}

// findForeignInEnvironment returns a broker that the environment names and the file of t does not, or "".
func (t Target) findForeignInEnvironment() string {
	for _, address := range (Settings{KeyBootstrap: os.Getenv(envName(KeyBootstrap))}).BootstrapServers() {
		if !slices.Contains(t.stored.BootstrapServers(), address) {
			return address
		}
	}
	return ""
}

var localhost = regexp.MustCompile(`(^|//)localhost:`)

// matchAddresses returns the entries of listed that given stands for. If one is missing, it returns given and that
// address. The caller must dial the result, because localhost may also resolve to ::1, where another process listens.
func matchAddresses(given, listed []string) (own []string, foreign string) {
	normalize := func(address string) string {
		return localhost.ReplaceAllString(strings.ToLower(strings.TrimSuffix(address, "/")), "${1}127.0.0.1:")
	}
	for _, address := range given {
		i := slices.IndexFunc(listed, func(entry string) bool { return normalize(entry) == normalize(address) })
		if i < 0 {
			return given, address
		}
		own = append(own, listed[i])
	}
	return own, ""
}

func (t Target) describeSkip(address, key string) string {
	return fmt.Sprintf("The profile %q was not used, because %s is not in its %s (%s). If that address "+
		"belongs to the same cluster, add --profile %[1]s", t.Profile, address, key, cmp.Or(t.stored[key], "not set"))
}

// mayLackSettings reports whether the command of ctx may have failed with err for lack of TLS settings or credentials.
func mayLackSettings(ctx context.Context, err error) bool {
	if coded, ok := errors.AsType[*CodedError](err); err == nil || ok && coded.Code == ExitUsage {
		return false
	}
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden ||
			response.StatusCode == http.StatusBadRequest // An HTTPS listener responds so to plain HTTP.
	}
	ds := denialsOf(ctx)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.dialer == nil || len(ds.seen) > 0 || isDenial(err)
}
