package provision

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
)

// The entries of a cluster's directory, besides those of secure.go.
const (
	adminDir         = "admin"
	hostsDir         = "hosts"
	authorityKeyFile = "ca.key"       // in adminDir, unless the authority is the user's own
	lastIDFile       = "last-node-id" // in adminDir: the highest ID that has had a certificate
	keystoreFile     = "broker.pem"
	serverFile       = "server.properties"
)

const authorityYears = 10

// directory is the absolute path of a cluster's files.
type directory string

func (d directory) admin(name string) string { return filepath.Join(string(d), adminDir, name) }
func (d directory) host(host string) string  { return filepath.Join(string(d), hostsDir, host) }

// site holds what is the same on all hosts.
type site struct {
	etc                  string // where each host has its directory
	logDirs              []string
	port, controllerPort uint16
	httpPort             uint16 // 0 keeps HTTP on loopback
}

func address(host string, port uint16) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// serverProperties returns the configuration of n in a cluster of nodes.
func (s *site) serverProperties(n node, nodes []node) string {
	var voters []string
	for _, v := range nodes {
		if v.Voter {
			voters = append(voters, fmt.Sprintf("%d@%s", v.ID, address(v.Host, s.controllerPort)))
		}
	}
	listeners := func(host string) string {
		peers := "CONTROLLER://" + address(host, s.controllerPort)
		if n.Dedicated {
			return peers
		}
		return "SASL_SSL://" + address(host, s.port) + "," + peers
	}
	logDirs := s.logDirs
	if n.disks > 0 {
		logDirs = logDirs[:n.disks]
	}

	var b strings.Builder
	add := func(key, value string) { b.WriteString(cli.FormatProperty(key, value)) }
	b.WriteString("# `highwater config explain` describes each key. Check a change with `highwater config check`.\n")
	add(config.NodeID, strconv.Itoa(int(n.ID)))
	if n.Dedicated {
		add(config.Roles, "controller")
	}
	if n.Rack != "" {
		add(config.Rack, n.Rack)
	}
	add(config.LogDirs, strings.Join(logDirs, ","))
	add(config.Quorum, strings.Join(voters, ","))
	add(config.Listeners, listeners(""))
	add(config.Advertised, listeners(n.Host))
	if s.httpPort == 0 {
		add(config.HTTPListener, "127.0.0.1:9644")
	} else {
		add(config.HTTPListener, "https://"+address("0.0.0.0", s.httpPort))
		add("http.api.enable", "true")
	}
	etc := func(name string) string { return filepath.Join(s.etc, name) }
	b.WriteString(BrokerSecurity(etc(keystoreFile), etc(TruststoreFile), etc(PasswordFile)))
	for _, key := range cli.SortedKeys(n.configs) {
		add(key, n.configs[key])
	}
	return b.String()
}

// writeAtomically has fill write a new directory, and then gives it the name path. That must not exist, or be empty.
func writeAtomically(path string, fill func(temporary string) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	err = fill(temporary)
	if err == nil {
		_ = syscall.Rmdir(path) // If path is anything but an empty directory, the rename fails.
		err = os.Rename(temporary, path)
	}
	if err != nil {
		_ = os.RemoveAll(temporary) // The first error is the one to report.
	}
	return err
}

func writeFiles(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, data := range files {
		if err := cli.ReplaceFile(filepath.Join(dir, name), data); err != nil {
			return err
		}
	}
	return nil
}

// issuer is the authority of a cluster, with the expiry of the certificates that it is to issue.
type issuer struct {
	*certs.Authority
	isOwn   bool // Its key belongs in the cluster's directory.
	expires time.Time
}

// writeHost writes the files of n to dir, and checks its configuration.
func (ca *issuer) writeHost(dir string, n node, properties string, password []byte) error {
	keystore, err := ca.IssueFor(fmt.Sprint("node-", n.ID), event.NodeID(n.ID), []string{n.Host}, ca.expires)
	if err != nil {
		return err
	}
	// The brokers trust no issuer of the authority, since a node's certificate from any of them gives full access.
	err = writeFiles(dir, map[string][]byte{
		serverFile: []byte(properties), keystoreFile: keystore, TruststoreFile: ca.PEM(), PasswordFile: password,
	})
	if err != nil {
		return err
	}
	c, err := config.Load(filepath.Join(dir, serverFile), nil, nil)
	if err == nil {
		err = errors.Join(c.CheckPorts()...)
	}
	if err != nil {
		return cli.Usagef("the configuration of %s would be invalid: %w", n.Host, err)
	}
	return nil
}

// create writes a new cluster.
func (d directory) create(s *site, nodes []node, ca *issuer) error {
	password := rand.Text()
	admin := map[string][]byte{TruststoreFile: ca.ChainPEM(), PasswordFile: []byte(password + "\n")}
	admin[lastIDFile] = fmt.Appendln(nil, slices.MaxFunc(nodes, compareIDs).ID)
	if ca.isOwn {
		key, err := ca.KeyPEM()
		if err != nil {
			return err
		}
		admin[authorityKeyFile] = key
	}
	var bootstrap []string
	registry := ""
	for _, n := range nodes {
		if n.Dedicated {
			continue
		}
		bootstrap = append(bootstrap, address(n.Host, s.port))
		if s.httpPort != 0 && registry == "" {
			registry = "https://" + address(n.Host, s.httpPort)
		}
	}
	return writeAtomically(string(d), func(temporary string) error {
		draft := directory(temporary)
		for _, n := range nodes {
			err := ca.writeHost(draft.host(n.Host), n, s.serverProperties(n, nodes), admin[PasswordFile])
			if err != nil {
				return err
			}
		}
		if err := writeFiles(draft.admin(""), admin); err != nil {
			return err
		}
		return WriteClientFiles(draft.admin(""), d.admin(TruststoreFile), password, bootstrap, registry)
	})
}

// readNodes returns the nodes of an existing cluster, in the order of their IDs.
func (d directory) readNodes() (nodes []node, err error) {
	entries, err := os.ReadDir(d.host(""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		n := node{Host: e.Name(), Dir: d.host(e.Name())}
		c, err := config.Load(filepath.Join(n.Dir, serverFile), nil, nil)
		if err != nil {
			return nil, err
		}
		n.ID, n.Dedicated = c.NodeID, len(c.Listen) == 0
		settings, err := readSettings(n)
		if err != nil {
			return nil, err
		}
		for _, s := range settings {
			switch s.Key {
			case config.Rack:
				n.Rack = s.Value
			case config.Quorum:
				n.Voter = strings.Contains(","+s.Value, fmt.Sprintf(",%d@", n.ID))
			}
		}
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, cli.Usagef("%s has no hosts: set --dir to the directory that 'cluster init' has written", d)
	}
	slices.SortFunc(nodes, compareIDs)
	return nodes, nil
}

func compareIDs(a, b node) int { return cmp.Compare(a.ID, b.ID) }

// takeNodeID returns an ID that none of nodes has. It never returns that of a host whose directory has been removed,
// because its certificate is still valid.
func (d directory) takeNodeID(nodes []node) (int32, error) {
	path, last := d.admin(lastIDFile), int32(0)
	text, err := os.ReadFile(path)
	if err == nil {
		_, err = fmt.Sscan(string(text), &last)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: write the highest node ID that the cluster has had to %s", err, path)
	}
	id := max(last, slices.MaxFunc(nodes, compareIDs).ID) + 1
	return id, cli.ReplaceFile(path, fmt.Appendln(nil, id))
}

func readSettings(n node) ([]config.Setting, error) {
	path := filepath.Join(n.Dir, serverFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return config.ParseProperties(path, string(text))
}

// add writes the directory of the broker n. It gets the configuration of the broker like, with any edits.
func (d directory) add(n, like node, logDirs []string, ca *issuer) error {
	settings, err := readSettings(like)
	if err != nil {
		return err
	}
	password, err := os.ReadFile(d.admin(PasswordFile))
	if err != nil {
		return err
	}
	properties := cli.FormatProperty(config.NodeID, strconv.Itoa(int(n.ID)))
	if n.Rack != "" {
		properties += cli.FormatProperty(config.Rack, n.Rack)
	}
	ownHost := strings.NewReplacer("://"+net.JoinHostPort(like.Host, ""), "://"+net.JoinHostPort(n.Host, ""))
	for _, s := range settings {
		switch {
		case s.Key == config.NodeID || s.Key == config.Rack || s.Key == config.Roles:
			continue
		case s.Key == config.Listeners || s.Key == config.Advertised:
			s.Value = ownHost.Replace(s.Value)
		case s.Key == config.LogDirs && logDirs != nil:
			s.Value = strings.Join(logDirs, ",")
		}
		properties += cli.FormatProperty(s.Key, s.Value)
	}
	return writeAtomically(n.Dir, func(draft string) error { return ca.writeHost(draft, n, properties, password) })
}

// renew gives each node a new certificate for its key. It changes nothing unless ca has issued all the old ones.
func (d directory) renew(nodes []node, ca *issuer) (err error) {
	keystores := make([][]byte, len(nodes))
	for i, n := range nodes {
		keystores[i], err = ca.renewKeystore(n)
		if err != nil {
			return err
		}
	}
	for i, n := range nodes {
		err := writeFiles(n.Dir, map[string][]byte{keystoreFile: keystores[i], TruststoreFile: ca.PEM()})
		if err != nil {
			return err
		}
	}
	return cli.ReplaceFile(d.admin(TruststoreFile), ca.ChainPEM())
}

// renewKeystore returns the keystore of n with a new certificate. It fails unless ca has issued the present one.
func (ca *issuer) renewKeystore(n node) ([]byte, error) {
	path := filepath.Join(n.Dir, keystoreFile)
	keystore, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	keystore, err = ca.Renew(keystore, ca.expires)
	if err != nil {
		return nil, fmt.Errorf("%s: %w. Name its authority with --ca-cert and --ca-key", path, err)
	}
	return keystore, nil
}
