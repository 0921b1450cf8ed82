package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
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
	cmd.Flags().StringVar(address, "registry", "",
		"`URL` of a broker's HTTP listener (default $"+registryEnv+" or "+defaultRegistry+")")
}

// RegistryClient returns a client of the schema registry. address is the value of --registry, and config that of
// --command-config.
func RegistryClient(address, config string, timeout time.Duration) (*sr.Client, error) {
	client, authorize, err := HTTPClient(config, timeout)
	if err != nil {
		return nil, err
	}
	address = cmp.Or(address, os.Getenv(registryEnv), defaultRegistry)
	return sr.NewClient(sr.URLs(address), sr.HTTPClient(client), sr.PreReq(authorize))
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
