package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	registryEnv     = "HIGHWATER_CLIENT_REGISTRY"
	defaultRegistry = "http://127.0.0.1:9644"
)

// AddRegistryFlag registers --registry.
func AddRegistryFlag(cmd *cobra.Command, address *string) {
	cmd.Flags().StringVar(address, registryFlag, "",
		"`URL` of a broker's HTTP listener (default: the profile's "+KeyRegistry+", $"+
			registryEnv+" or "+defaultRegistry+")")
}

// RegistryClient returns a client of the schema registry. address is the value of --registry, and config that of
// --command-config.
func RegistryClient(address, config string, timeout time.Duration) (*sr.Client, error) {
	client, authorize, err := HTTPClient(config, timeout)
	if err != nil {
		return nil, err
	}
	settings, err := LoadSettings(config)
	if err != nil {
		return nil, err
	}
	address = cmp.Or(address, settings.registryURL())
	if address == "" && slices.ContainsFunc(settings.BootstrapServers(), isRemote) {
		// A broker on this host would be another cluster than the one that the command has named.
		return nil, Usagef("%s does not say where its schema registry is: set %s there, or use --registry",
			cmp.Or(config, "the environment"), KeyRegistry)
	}
	address = cmp.Or(address, defaultRegistry)
	return sr.NewClient(sr.URLs(strings.Split(address, ",")...), sr.HTTPClient(client), sr.PreReq(authorize))
}

// registryURL returns the registry of p, or "". The variable comes last, because it may be meant for another cluster.
func (p Settings) registryURL() string { return cmp.Or(p[KeyRegistry], os.Getenv(registryEnv)) }

func isRemote(address string) bool {
	host, _, _ := net.SplitHostPort(address) // LoadSettings has checked the address.
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

// ExplainRegistry adds an exit code or a remedy to an error of the schema registry's client.
func ExplainRegistry(err error) error {
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode == http.StatusConflict {
		return WithCode(ExitFinding, "%w", err)
	}
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%w\nSet --command-config to a file with valid credentials", err)
	}
	if _, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("%w\nSet --registry to the HTTP listener of a running broker", err)
	}
	return err
}
