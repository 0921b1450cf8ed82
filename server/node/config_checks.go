package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/sasl"
)

// CheckSettings returns those errors of CheckConfig that depend on no file, and so last until a setting changes.
func CheckSettings(c *config.Config) (errs []error) {
	set, _ := c.Effective()
	settings, err := metadata.NewSettings(set, broker.LargestBatch())
	if err == nil {
		_, err = group.NewConfig(settings)
	}
	if err != nil {
		errs = append(errs, err)
	}
	if err := new(*c).FitMemory(max(1, c.Shards)); err != nil {
		errs = append(errs, err)
	}
	if err := resolveCordoned(new(*c)); err != nil {
		errs = append(errs, err)
	}
	if _, err := openRemoteStorage(c); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// CheckConfig returns the errors that Start would find in a loaded configuration and in the files and directories
// that it names. It opens no socket, and neither locks nor changes a directory.
func CheckConfig(c *config.Config) []error {
	errs := CheckSettings(c)
	if _, err := bootstrapCredentials(c, 1); err != nil { // Health checks repeat this, so it must be cheap.
		errs = append(errs, fmt.Errorf("%s: %w", config.BootstrapPassword, err))
	}
	if c.MetricsPasswordFile != "" {
		if _, err := sasl.ReadSecretFile(c.MetricsPasswordFile); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", config.MetricsPassword, err))
		}
	}
	errs = slices.Concat(errs, c.CheckPorts(), checkDataDirs(c))
	check := func(name string, node event.NodeID) {
		if security := c.SecurityOf(name); security.Protocol.TLS() {
			if _, err := certs.Open(security, node, slog.New(slog.DiscardHandler)); err != nil {
				errs = append(errs, fmt.Errorf("listener %s: %w", name, err))
			}
		}
		if security := c.SecurityOf(name); security.Protocol.SASL() {
			if _, err := sasl.New(security, slog.New(slog.DiscardHandler)); err != nil {
				errs = append(errs, fmt.Errorf("listener %s: %w", name, err))
			}
		}
	}
	for _, l := range c.Listen {
		check(l.Name, event.NoNode)
	}
	check(event.PeerListener, event.NodeID(c.NodeID))
	check(config.HTTPName, event.NoNode)
	return errs
}

// CheckPeerCertificate returns why a broker with the same truststore would reject this one at its advertised address,
// or nil. It leaves unusable files to CheckConfig.
func CheckPeerCertificate(c *config.Config) error {
	security := c.SecurityOf(event.PeerListener)
	if len(c.Quorum) == 0 || !security.Protocol.TLS() {
		return nil
	}
	store, err := certs.Open(security, event.NodeID(c.NodeID), slog.New(slog.DiscardHandler))
	if err != nil {
		return nil
	}
	_, advertised := c.PeerAddresses()
	if advertised.IsWildcard() {
		advertised.Host = "" // The name depends on the host that runs the broker.
	}
	if err := store.VerifyOwn(advertised.Host); err != nil {
		return fmt.Errorf("other brokers would reject the certificate %s (%w): issue one for the advertised host, "+
			"from an authority in %s", security.Keystore, err, security.Truststore)
	}
	return nil
}

// checkDataDirs returns an error for each data directory that holds other data, such as Kafka's or another broker's.
// Start tolerates an unusable directory among several, and the caller may lack the broker's permissions.
func checkDataDirs(c *config.Config) (errs []error) {
	var paths []string
	var unusable []error
	for _, path := range slices.Concat(c.DataDirs(), []string{c.MetadataDir}) {
		abs, err := filepath.Abs(path)
		if path == "" || err != nil || slices.Contains(paths, abs) {
			continue
		}
		if err := logdirs.CheckDistinct(abs, paths); err != nil {
			errs = append(errs, err)
		}
		paths = append(paths, abs)
		err = cmp.Or(files.CheckNotForeign(abs), checkLink(abs))
		_, foreign := errors.AsType[*files.Foreign](err)
		switch {
		case err == nil, errors.Is(err, fs.ErrPermission):
		case foreign, path == c.MetadataDir:
			errs = append(errs, fmt.Errorf("data directory: %w", err))
		default:
			unusable = append(unusable, fmt.Errorf("data directory: %w", err))
		}
	}
	if len(unusable) >= len(c.DataDirs()) {
		errs = append(errs, unusable...)
	}
	return append(errs, checkHardState(c, paths)...)
}

// checkLink rejects a symbolic link without a target, in whose place no directory can be created.
func checkLink(path string) error {
	target, notLink := os.Readlink(path)
	if _, err := os.Stat(path); notLink == nil && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is a link to %s, which does not exist: create it, or mount its disk", path, target)
	}
	return nil
}

// checkHardState compares c with what a broker has recorded in the directories. It skips those that it cannot read.
func checkHardState(c *config.Config, paths []string) (errs []error) {
	for _, path := range paths {
		hard, err := readMetadataHardState(path)
		if err != nil || hard.Cluster.IsZero() {
			continue
		}
		if err := checkOwner(&hard, event.NodeID(c.NodeID)); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", path, err))
		}
		was := recordedShards(hard)
		if c.Shards == 0 || c.Shards < was && was <= len(c.DataDirs()) { // each directory keeps its shard
			continue
		}
		if err := logdirs.CheckShardCount(&hard, was, c.Shards, len(paths) > 1); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// lookupTimeout limits the resolution of the host name of one listener.
const lookupTimeout = 3 * time.Second

// CheckHost returns an error for each listener whose host cannot be bound on this machine. It binds only ports that
// the kernel chooses, so a broker may be running.
func CheckHost(ctx context.Context, c *config.Config) (errs []error) {
	for _, l := range c.AllListeners() {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		socket, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(l.Host, "0"))
		cancel()
		if err != nil {
			errs = append(errs, fmt.Errorf("a broker on this host would not start, because it cannot bind %s (%w): "+
				"use an address of this host, or 0.0.0.0", l.URL(), errors.Unwrap(err)))
			continue
		}
		_ = socket.Close() // it has accepted nothing
	}
	return errs
}

// checkAdvertisedAddresses warns about each advertised address at which the broker cannot reach itself. That is not an
// error, because the address may work only from another network.
func (s *Server) checkAdvertisedAddresses() {
	defer s.recoverFatal()
	check := func(l *listener, listen, advertised config.Address) {
		defer s.recoverFatal()
		if advertised == listen || advertised.IsWildcard() || isPublishedPort(listen, advertised) {
			return
		}
		advertised = s.advertisedAddress(advertised, l)
		address := advertised.String()
		if err := awaitAddress(s.ctx, advertised, dialAndClose); err != nil && s.ctx.Err() == nil {
			s.log.Warn("the advertised address is unreachable from this broker. Unless it works from the network of "+
				"those that use it, correct "+config.Advertised+" and restart",
				"listener", l.name, "advertised", address, "bound", l.Addr().String(), "error", errors.Unwrap(err))
		}
	}
	for i, l := range s.listeners {
		go check(l, s.config.Listen[i].Address, s.config.AdvertisedFor(s.config.Listen[i]))
	}
	if s.peerListener == nil {
		return
	}
	listen, advertised := s.config.PeerAddresses()
	go check(s.peerListener, listen, advertised)
	if bound := s.peerListener.Addr().(*net.TCPAddr); bound.IP.IsLoopback() && len(s.config.Quorum) > 1 &&
		listen.Host != "localhost" && net.ParseIP(listen.Host) == nil {
		s.log.Warn(
			"the inter-broker host name resolves to loopback, so brokers on other hosts cannot connect: correct "+
				"/etc/hosts, or add CONTROLLER://0.0.0.0:PORT to "+config.Listeners, "name", listen.Host, "bound",
			bound.String())
	}
}

// isPublishedPort reports whether advertised looks like a port that a container's host forwards to listen. The host's
// loopback interface cannot be reached from the container.
func isPublishedPort(listen, advertised config.Address) bool {
	return isLoopback(advertised.Host) && !isLoopback(listen.Host) && advertised.Port != listen.Port
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// An advertised address may lead to a broker's previous host, or nowhere, for addressGrace after its start. Name
// servers in Kubernetes cache a response for 30 s, and proxies and load balancers follow a new pod with a delay.
const (
	addressGrace         = 90 * time.Second
	addressRetryInterval = 3 * time.Second
)

// awaitAddress returns the error of dial for an address. Unless that is a loopback address, it retries for
// addressGrace.
func awaitAddress(ctx context.Context, at config.Address, dial func(context.Context, string) error) error {
	return retry.Policy{For: addressGrace, Backoff: retry.Every(addressRetryInterval)}.Do(ctx,
		func(error) bool { return !isLoopback(at.Host) }, func() error { return dial(ctx, at.String()) })
}

func dialAndClose(ctx context.Context, address string) error {
	socket, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = socket.Close() // nothing was written
	}
	return err
}
