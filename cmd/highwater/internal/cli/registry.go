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

	"github.com/highwater-log/highwater/server/retry"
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

// RegistryClient returns a client of the schema registry. address is the value of --registry.
func RegistryClient(address string, t Target, timeout time.Duration) (*sr.Client, error) {
	client, authorize, err := HTTPClient(t, timeout)
	if err != nil {
		return nil, err
	}
	settings, err := t.Settings()
	if err != nil {
		return nil, err
	}
	address = cmp.Or(address, t.registryURL(settings))
	if address == "" && !t.mayUseDefaultRegistry(settings) {
		return nil, Usagef("%s does not say where its schema registry is: set %s there, or use --registry",
			cmp.Or(t.File, "the environment"), KeyRegistry)
	}
	address = cmp.Or(address, defaultRegistry)
	client.Transport = retry.Transport{Base: client.Transport, Policy: retry.Policy{For: timeout / 2}}
	return sr.NewClient(sr.URLs(strings.Split(address, ",")...), sr.HTTPClient(client), sr.PreReq(authorize))
}

// mayUseDefaultRegistry reports whether a broker on this host may stand in for the registry that p, the settings of t,
// lack. It can belong to another cluster than the one that the command has named.
func (t Target) mayUseDefaultRegistry(p Settings) bool {
	ignoresVariable := cmp.Or(os.Getenv(envName(KeyRegistry)), os.Getenv(registryEnv)) != ""
	hasProfileLogin := t.Profile != "" && p.protocol().SASL()
	return !ignoresVariable && !hasProfileLogin && !slices.ContainsFunc(p.BootstrapServers(), isRemote)
}

func isRemote(address string) bool {
	host, _, _ := net.SplitHostPort(address) // Target.Settings has checked the address.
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
