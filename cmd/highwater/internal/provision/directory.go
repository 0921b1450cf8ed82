package provision

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/sasl"
	"github.com/highwater-log/highwater/server/textfile"
)

// The entries of a cluster's directory, besides those of secure.go.
const (
	adminDir         = "admin"
	hostsDir         = "hosts"
	authorityKeyFile = "ca.key"           // in adminDir, unless the authority is the user's own
	lastIDFile       = "last-node-id"     // in adminDir: the highest ID that has had a certificate
	extraNamesFile   = "extra-names"      // in adminDir, from the operator: further names for every certificate
	metricsFile      = "metrics.password" // in adminDir and on each host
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
	add(config.MetricsPassword, etc(metricsFile))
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
	return files.SyncPath(parent)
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

func writeFiles(dir string, contents map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, data := range contents {
		if err := cli.ReplaceFile(filepath.Join(dir, name), data); err != nil {
			return err
		}
	}
	return files.SyncPath(filepath.Dir(dir))
}

// issuer is the authority of a cluster, with the expiry of the certificates that it is to issue.
type issuer struct {
	*certs.Authority
	isOwn      bool // Its key belongs in the cluster's directory.
	expires    time.Time
	extraNames []string // Every certificate gets these too.
}

// writeHost writes the files of n to dir, and checks them. The host also trusts the authorities in trusted.
// passwords has the contents of further files by their names.
func (ca *issuer) writeHost(dir string, n node, properties string, passwords map[string][]byte, trusted []byte) error {
	// The brokers trust no issuer of the authority, since a node's certificate from any of them gives full access.
	contents := map[string][]byte{
		serverFile: []byte(properties), TruststoreFile: certs.MergeTruststores(ca.PEM(), trusted),
	}
	maps.Copy(contents, passwords)
	if err := writeFiles(dir, contents); err != nil {
		return err
	}
	c, err := config.Load(filepath.Join(dir, serverFile), nil, nil)
	if err == nil {
		err = errors.Join(c.CheckPorts()...)
	}
	if err != nil {
		return cli.Usagef("the configuration of %s would be invalid: %w", n.Host, err)
	}
	n.names = configuredNames(n.Host, &c)
	keystore, err := ca.IssueFor(fmt.Sprint("node-", n.ID), event.NodeID(n.ID), ca.namesOf(n), ca.expires)
	if err != nil {
		return err
	}
	if err := ca.check(n, keystore); err != nil {
		return err
	}
	return cli.ReplaceFile(filepath.Join(dir, keystoreFile), keystore)
}

// configuredNames returns host, and the names at which c has others reach the listeners that use keystoreFile.
func configuredNames(host string, c *config.Config) []string {
	names := []string{host}
	for _, l := range c.AllListeners() {
		at := l.Address
		switch l.Name {
		case config.HTTPName: // It advertises nothing, so it is reached at the address that it binds.
		case event.PeerListener:
			_, at = c.PeerAddresses()
		default:
			at = c.AdvertisedFor(l)
		}
		s := c.SecurityOf(l.Name)
		if s.Protocol.TLS() && filepath.Base(s.Keystore) == keystoreFile && !at.IsWildcard() {
			names = append(names, at.Host)
		}
	}
	return names
}

// namesOf returns the DNS names and IP addresses for the certificate of n, each of them once.
func (ca *issuer) namesOf(n node) (names []string) {
	for _, name := range slices.Concat(n.names, ca.extraNames) {
		name = strings.ToLower(strings.TrimSuffix(name, ".")) // RFC 5280 allows no final dot.
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// javaLabel matches a label that Java accepts in a host name (RFC 3490, section 4.1, with UseSTD3ASCIIRules).
var javaLabel = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// findNamesThatJavaRejects returns a warning for each such name in the certificates of nodes.
func findNamesThatJavaRejects(nodes []node) (warnings []string) {
	for _, n := range nodes {
		keystore, err := readKeystore(n)
		if err != nil {
			warnings = append(warnings, err.Error())
			continue
		}
		for _, name := range keystore.Leaf.DNSNames {
			if slices.ContainsFunc(strings.Split(name, "."), func(s string) bool { return !javaLabel.MatchString(s) }) {
				warnings = append(warnings, fmt.Sprintf("Java clients cannot verify node %d as %s: use a name whose "+
					"labels have at most 63 letters, digits and inner hyphens, or an IP address", n.ID, name))
			}
		}
	}
	return warnings
}

// readExtraNames returns the names in extraNamesFile, which need not exist.
func (d directory) readExtraNames() ([]string, error) {
	text, err := readOptional(d.admin(extraNamesFile))
	if err != nil {
		return nil, err
	}
	names := strings.Fields(strings.ToLower(string(text)))
	for _, name := range names {
		if !isHost(name) {
			return nil, cli.Usagef("%s has %q, which is no host name or IP address: write one on each line, without a "+
				"port", d.admin(extraNamesFile), name)
		}
	}
	return names, nil
}

func (ca *issuer) check(n node, keystore []byte) error {
	if err := ca.Check(keystore); err != nil {
		return cli.Usagef("%s: %w\nUse an authority that is valid now, and permits %s, the URI "+
			"highwater://node/%d, serverAuth and clientAuth", n.Host, err, strings.Join(ca.namesOf(n), ", "), n.ID)
	}
	return nil
}

// create writes a new cluster.
func (d directory) create(s *site, nodes []node, ca *issuer) error {
	password := rand.Text()
	passwords := map[string][]byte{PasswordFile: []byte(password + "\n"), metricsFile: []byte(rand.Text() + "\n")}
	admin := maps.Clone(passwords)
	admin[TruststoreFile] = ca.ChainPEM()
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
			err := ca.writeHost(draft.host(n.Host), n, s.serverProperties(n, nodes), passwords, nil)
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
	n.names = configuredNames(host, &c)
	n.settings, err = config.ReadProperties(filepath.Join(n.Dir, serverFile))
	n.Rack = n.setting(config.Rack)
	n.Voter = slices.ContainsFunc(n.voters(), n.isVoterEntry)
	return n, err
}

// setting returns a value in the configuration file of an existing node, or "".
func (n node) setting(key string) string { return config.Lookup(n.settings, key).Value }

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
	text, err := textfile.Read(path, 1<<10)
	if err == nil {
		_, err = fmt.Sscan(string(text), &last)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: write the highest node ID that the cluster has had to %s", err, path)
	}
	id := max(last, slices.MaxFunc(nodes, compareIDs).ID) + 1
	return id, cli.ReplaceFile(path, fmt.Appendln(nil, id))
}

// add writes the directory of the broker n. It gets the configuration and the truststore of the broker like, with any
// edits. The warnings name the addresses that add could not adapt to n.
func (d directory) add(n, like node, logDirs []string, ca *issuer) (warnings []string, err error) {
	password, err := sasl.ReadSecretFile(d.admin(PasswordFile))
	if err != nil {
		return nil, fmt.Errorf("%w\nRestore it from the %s of any host", err, PasswordFile)
	}
	passwords := map[string][]byte{PasswordFile: []byte(password + "\n")}
	if filepath.Base(like.setting(config.MetricsPassword)) == metricsFile {
		passwords[metricsFile], err = textfile.Read(filepath.Join(like.Dir, metricsFile), 64<<10)
		if err != nil {
			return nil, fmt.Errorf("%w\nRestore it from the %s of any host", err, metricsFile)
		}
	}
	trusted, err := readOptional(filepath.Join(like.Dir, TruststoreFile))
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
				warnings = append(warnings, fmt.Sprintf("%s has %s of %s in %s: correct that in %s, and run "+
					"--renew, before you copy it",
					n.Host, strings.Join(kept, ","), like.Host, s.Key, filepath.Join(n.Dir, serverFile)))
			}
		case s.Key == config.LogDirs && logDirs != nil:
			s.Value = strings.Join(logDirs, ",")
		}
		properties += cli.FormatProperty(s.Key, s.Value)
	}
	return warnings, writeAtomically(n.Dir, func(draft string) error {
		return ca.writeHost(draft, n, properties, passwords, trusted)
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

// readOptional returns the content of a file, or nothing if it does not exist.
func readOptional(path string) ([]byte, error) {
	text, err := certs.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// renew gives each node a new certificate. The truststores keep the authorities that the operator has added. The
// warnings name what a certificate has lost.
func (d directory) renew(nodes []node, ca *issuer) (warnings []string, err error) {
	files, truststores := map[string][]byte{}, map[string][]byte{d.admin(TruststoreFile): ca.ChainPEM()}
	for _, n := range nodes {
		old, err := readKeystore(n)
		if err != nil {
			return nil, err
		}
		keystore, err := ca.Renew(old, ca.namesOf(n), ca.expires)
		if err != nil {
			return nil, fmt.Errorf("cannot issue the certificate of %s: %w", n.Host, err)
		}
		if err := ca.check(n, keystore); err != nil {
			return nil, err
		}
		if lost := lostNames(old.Leaf, certs.ParsePEM(keystore)[0]); len(lost) > 0 {
			warnings = append(warnings, fmt.Sprintf("the certificate of %s is no longer valid for %s: if clients or "+
				"brokers still dial that, list it in %s and renew again before you copy it",
				n.Host, strings.Join(lost, ", "), d.admin(extraNamesFile)))
		}
		files[filepath.Join(n.Dir, keystoreFile)] = keystore
		truststores[filepath.Join(n.Dir, TruststoreFile)] = ca.PEM()
	}
	for path, fresh := range truststores {
		old, err := readOptional(path)
		if err != nil {
			return nil, err
		}
		files[path] = certs.MergeTruststores(fresh, old)
	}
	// The authority's own file comes last, so that a run that is repeated after a failure still reports its renewal.
	paths := cli.SortedKeys(files)
	for _, path := range slices.Backward(paths) {
		if err := cli.ReplaceFile(path, files[path]); err != nil {
			return nil, fmt.Errorf("%w\nThe renewal is incomplete: correct that, and run it again", err)
		}
	}
	return warnings, nil
}

// lostNames returns the DNS names and IP addresses of old for which renewed is not valid.
func lostNames(old, renewed *x509.Certificate) []string {
	names := slices.Clone(old.DNSNames)
	for _, ip := range old.IPAddresses {
		names = append(names, ip.String())
	}
	return slices.DeleteFunc(names, func(name string) bool { return renewed.VerifyHostname(name) == nil })
}

func readKeystore(n node) (pair tls.Certificate, err error) {
	path := filepath.Join(n.Dir, keystoreFile)
	keystore, err := certs.ReadFile(path)
	if err == nil {
		pair, err = tls.X509KeyPair(keystore, keystore)
	}
	if err != nil {
		return pair, fmt.Errorf("%s: %w\nRestore the file from %s", path, err, n.Host)
	}
	return pair, nil
}

// checkSuccessor reports whether ca replaces the authority of any of nodes. It then returns an error unless all hosts
// and the administrator trust ca, because they would reject its certificates.
func (d directory) checkSuccessor(nodes []node, ca *issuer) (replaces bool, err error) {
	var truststores, lacking []string
	for _, n := range nodes {
		pair, err := readKeystore(n)
		if err != nil {
			return false, err
		}
		replaces = replaces || !ca.HasIssued(pair.Leaf)
		truststores = append(truststores, filepath.Join(n.Dir, TruststoreFile))
	}
	if !replaces {
		return false, nil
	}
	for _, path := range append(truststores, d.admin(TruststoreFile)) {
		trusted, err := readOptional(path)
		if err != nil {
			return false, err
		}
		if !ca.IsTrustedBy(trusted) {
			lacking = append(lacking, path)
		}
	}
	if len(lacking) > 0 {
		return false, fmt.Errorf("a certificate of the cluster is not from this authority, and these files do not "+
			"trust it: %s\nName the cluster's authority with --ca-cert and --ca-key. To change to this one, first "+
			"append its certificate to those files, and copy them to the hosts and the clients: see \"Replace the "+
			"authority\" in the operations guide", strings.Join(lacking, ", "))
	}
	return true, nil
}
