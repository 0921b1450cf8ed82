package provision

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/sasl"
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
// An empty directory stays and gets the entries one by one, because it may be a mount point or a shell's directory.
func writeAtomically(path string, fill func(temporary string) error) error {
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); err == nil {
		parent = path
	}
	temporary, err := "", os.MkdirAll(parent, 0o700)
	if err == nil {
		temporary, err = os.MkdirTemp(parent, "."+filepath.Base(path)+"-*")
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w\nChoose a --dir in which you may create files", path, err)
	}
	defer func() { _ = os.RemoveAll(temporary) }() // After a success, it is empty or gone.
	if err := fill(temporary); err != nil {
		return err
	}
	if parent == path {
		err = moveEntries(temporary, path)
	} else {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		return err
	}
	return cli.SyncDir(parent)
}

func moveEntries(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if err == nil {
			err = os.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		}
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
	return cli.SyncDir(filepath.Dir(dir))
}

// issuer is the authority of a cluster, with the expiry of the certificates that it is to issue.
type issuer struct {
	*certs.Authority
	isOwn   bool // Its key belongs in the cluster's directory.
	expires time.Time
}

// writeHost writes the files of n to dir, and checks them. The host also trusts the authorities in trusted.
func (ca *issuer) writeHost(dir string, n node, properties string, password, trusted []byte) error {
	keystore, err := ca.IssueFor(fmt.Sprint("node-", n.ID), event.NodeID(n.ID), []string{n.Host}, ca.expires)
	if err != nil {
		return err
	}
	if err := ca.check(n, keystore); err != nil {
		return err
	}
	// The brokers trust no issuer of the authority, since a node's certificate from any of them gives full access.
	err = writeFiles(dir, map[string][]byte{
		serverFile: []byte(properties), keystoreFile: keystore, PasswordFile: password,
		TruststoreFile: certs.MergeTruststores(ca.PEM(), trusted),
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

func (ca *issuer) check(n node, keystore []byte) error {
	if err := ca.Check(keystore); err != nil {
		return cli.Usagef("%s: %w\nUse an authority that is valid now, and permits this host, the URI "+
			"highwater://node/%d, serverAuth and clientAuth", n.Host, err, n.ID)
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
			err := ca.writeHost(draft.host(n.Host), n, s.serverProperties(n, nodes), admin[PasswordFile], nil)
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
		if e.Type().IsRegular() || strings.HasPrefix(e.Name(), ".") { // A symbolic link may lead to a host's files.
			continue
		}
		n, err := d.readNode(e.Name())
		if err != nil {
			return nil, fmt.Errorf("%w\nRestore the file from that host, or remove %s if it is no host of the cluster",
				err, n.Dir)
		}
		if i := slices.IndexFunc(nodes, func(other node) bool { return other.ID == n.ID }); i >= 0 {
			return nil, fmt.Errorf("%s and %s are both node %d: move a copy out of %s, or correct %s in its %s",
				nodes[i].Dir, n.Dir, n.ID, d.host(""), config.NodeID, serverFile)
		}
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, cli.Usagef("%s has no hosts: set --dir to the directory that 'cluster init' has written", d)
	}
	slices.SortFunc(nodes, compareIDs)
	return nodes, nil
}

func (d directory) readNode(host string) (node, error) {
	n := node{Host: host, Dir: d.host(host)}
	c, err := config.Load(filepath.Join(n.Dir, serverFile), nil, nil)
	if err != nil {
		return n, err
	}
	n.ID, n.Dedicated = c.NodeID, len(c.Listen) == 0
	n.settings, err = readSettings(n)
	n.Rack = n.setting(config.Rack)
	n.Voter = slices.ContainsFunc(n.voters(), n.isVoterEntry)
	return n, err
}

// setting returns a value in the configuration file of an existing node, or "".
func (n node) setting(key string) (value string) {
	for _, s := range n.settings {
		if s.Key == key {
			value = s.Value
		}
	}
	return value
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// voters returns the ID@HOST:PORT entries that an existing node knows.
func (n node) voters() []string { return splitList(n.setting(config.Quorum)) }

func (n node) isVoterEntry(entry string) bool { return strings.HasPrefix(entry, fmt.Sprint(n.ID, "@")) }

// findMissingVoters returns the voters that the configurations name, and that are not among nodes.
func findMissingVoters(nodes []node) (missing []string) {
	for _, n := range nodes {
		for _, entry := range n.voters() {
			isPresent := slices.ContainsFunc(nodes, func(v node) bool { return v.isVoterEntry(entry) })
			if !isPresent && !slices.Contains(missing, entry) {
				missing = append(missing, entry)
			}
		}
	}
	return missing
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

// add writes the directory of the broker n. It gets the configuration and the truststore of the broker like, with any
// edits. The warnings name the addresses that add could not adapt to n.
func (d directory) add(n, like node, logDirs []string, ca *issuer) (warnings []string, err error) {
	password, err := sasl.ReadSecretFile(d.admin(PasswordFile))
	if err != nil {
		return nil, fmt.Errorf("%w\nRestore it from the %s of any host", err, PasswordFile)
	}
	trusted, err := readTruststore(filepath.Join(like.Dir, TruststoreFile))
	if err != nil {
		return nil, err
	}
	properties := cli.FormatProperty(config.NodeID, strconv.Itoa(int(n.ID)))
	if n.Rack != "" {
		properties += cli.FormatProperty(config.Rack, n.Rack)
	}
	for _, s := range like.settings {
		switch {
		case s.Key == config.NodeID || s.Key == config.Rack || s.Key == config.Roles:
			continue
		case s.Key == config.Listeners || s.Key == config.Advertised || s.Key == config.HTTPListener:
			var kept []string
			s.Value, kept = replaceHost(s.Value, like.Host, n.Host)
			if len(kept) > 0 {
				warnings = append(warnings, fmt.Sprintf("%s has %s of %s in %s: correct that in %s before you copy it",
					n.Host, strings.Join(kept, ","), like.Host, s.Key, filepath.Join(n.Dir, serverFile)))
			}
		case s.Key == config.LogDirs && logDirs != nil:
			s.Value = strings.Join(logDirs, ",")
		}
		properties += cli.FormatProperty(s.Key, s.Value)
	}
	return warnings, writeAtomically(n.Dir, func(draft string) error {
		return ca.writeHost(draft, n, properties, []byte(password+"\n"), trusted)
	})
}

// replaceHost replaces a host in a list of listeners. kept has the listeners that name another particular host.
func replaceHost(list, from, to string) (replaced string, kept []string) {
	listeners := splitList(list)
	for i, listener := range listeners {
		address := listener[strings.LastIndex(listener, "/")+1:]
		host, port, _ := net.SplitHostPort(address) // A value such as "off" has no host.
		switch ip := net.ParseIP(host); {
		case strings.EqualFold(host, from):
			listeners[i] = strings.TrimSuffix(listener, address) + net.JoinHostPort(to, port)
		case host != "" && !ip.IsUnspecified() && !isLoopback(host):
			kept = append(kept, listener)
		}
	}
	return strings.Join(listeners, ","), kept
}

// readTruststore returns the content of a truststore, or nothing if it does not exist.
func readTruststore(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// renew gives each node a new certificate for its key. It changes nothing unless ca has issued all the old ones. The
// truststores keep the authorities that the operator has added.
func (d directory) renew(nodes []node, ca *issuer) error {
	files, truststores := map[string][]byte{}, map[string][]byte{d.admin(TruststoreFile): ca.ChainPEM()}
	for _, n := range nodes {
		keystore, err := ca.renewKeystore(n)
		if err != nil {
			return err
		}
		files[filepath.Join(n.Dir, keystoreFile)] = keystore
		truststores[filepath.Join(n.Dir, TruststoreFile)] = ca.PEM()
	}
	for path, fresh := range truststores {
		old, err := readTruststore(path)
		if err != nil {
			return err
		}
		files[path] = certs.MergeTruststores(fresh, old)
	}
	// The authority's own file comes last, so that a run that is repeated after a failure still reports its renewal.
	paths := cli.SortedKeys(files)
	for _, path := range slices.Backward(paths) {
		if err := cli.ReplaceFile(path, files[path]); err != nil {
			return fmt.Errorf("%w\nThe renewal is incomplete: correct that, and run it again", err)
		}
	}
	return nil
}

// renewKeystore returns the keystore of n with a new certificate. It fails unless ca has issued the present one.
func (ca *issuer) renewKeystore(n node) ([]byte, error) {
	path := filepath.Join(n.Dir, keystoreFile)
	keystore, err := os.ReadFile(path)
	if err == nil {
		_, err = tls.X509KeyPair(keystore, keystore)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w\nRestore the file from %s", path, err, n.Host)
	}
	keystore, err = ca.Renew(keystore, ca.expires)
	if err != nil {
		return nil, fmt.Errorf("%s: %w. Name its authority with --ca-cert and --ca-key", path, err)
	}
	return keystore, ca.check(n, keystore)
}
