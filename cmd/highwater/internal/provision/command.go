package provision

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/config"
)

const maxDays = 3650

// packageConfigDir is where the service of the packages reads its configuration.
const packageConfigDir = "/etc/highwater"

// options holds the flags of `cluster init`.
type options struct {
	site
	out              cli.Output
	dir, clusterFile string
	caCert, caKey    string
	days             int
	add, renew       bool
}

// report is the output of `cluster init`.
type report struct {
	Nodes      []node    `json:"nodes"` // whose directories are new or have changed
	ClientFile string    `json:"client_file"`
	Expires    time.Time `json:"certificates_expire"`
	Warnings   []string  `json:"warnings"`
	// Omitted has the voters, as ID@HOST:PORT, whose certificates were not renewed for lack of a directory.
	Omitted []string `json:"omitted,omitempty"`
}

// NewCommand returns the `cluster init` command.
func NewCommand() *cobra.Command {
	o := &options{}
	cmd := &cobra.Command{
		Use:   "init HOST[@RACK]...",
		Short: "Write the configuration, certificates and credentials of a secured cluster",
		Long: `Write one directory for each host, and one for the administrator. The brokers will require TLS,
passwords and ACLs. Copy each host's directory to /etc/highwater there, and start the service. The
command contacts no host. Three of the hosts become the voters of the metadata quorum.

Keep the directory, and keep it secret. --add and --renew need it, and it has the authority's key,
which no host gets. --renew issues new certificates, and running brokers use them as soon as they
are copied. Each is for the hosts that its server.properties advertises now, and for the names in
the optional file admin/extra-names, such as that of a load balancer.

To replace the authority, append the new one to each ca.pem and copy those. Then run --renew with
--ca-cert and --ca-key, which also gives the brokers new keys. Last, remove the old authority.

With --cluster, the file gives the IDs, racks, voters, disks and configs. Name a host for each of its
brokers and then for each of its controllers, or one pattern with {id}.`,
		Example: `  highwater cluster init b1@zone-a b2@zone-b b3@zone-c --log-dirs /mnt/nvme1/highwater
  highwater cluster init --cluster cluster.yaml 'b{id}.example.com'
  highwater cluster init --add b4@zone-a
  highwater cluster init --renew`,
		RunE: o.run,
	}
	o.out.AddOutputFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "highwater-cluster", "directory `DIR` for the files")
	f.StringVar(&o.clusterFile, "cluster", "", "take the layout from this `FILE`, as 'sim sweep --cluster' does")
	f.BoolVar(&o.add, "add", false, "add brokers to the cluster in --dir, with the configuration of its last broker")
	f.BoolVar(&o.renew, "renew", false, "renew all certificates of the cluster in --dir")
	f.StringVar(&o.caCert, "ca-cert", "", "PEM `FILE` with the certificate of your own authority, and then its issuers")
	f.StringVar(&o.caKey, "ca-key", "", "PEM `FILE` with the key of that authority, which is not copied")
	f.IntVar(&o.days, "days", 365, "validity of the brokers' certificates, in days")
	f.StringSliceVar(&o.logDirs, "log-dirs", []string{"/var/lib/highwater"}, "data `DIRS` on each host, one per disk")
	f.StringVar(&o.etc, "config-dir", packageConfigDir, "`DIR` on each host to which you will copy its directory")
	f.Uint16Var(&o.port, "port", 9092, "port for clients")
	f.Uint16Var(&o.controllerPort, "controller-port", 9093, "port for other brokers")
	f.Uint16Var(&o.httpPort, "https-port", 0, "serve the console, the schema registry and the metrics on this "+
		"port of all addresses (default: only on 127.0.0.1:9644)")
	return cmd
}

func (o *options) checkFlags(cmd *cobra.Command, args []string) error {
	switch {
	case o.add && o.renew:
		return cli.Usagef("cluster init: use either --add or --renew")
	case o.renew && len(args) > 0:
		return cli.Usagef("cluster init: --renew takes no hosts, because it renews all certificates")
	case !o.renew && len(args) == 0:
		return cli.Usagef("cluster init: name the hosts: %s", cmd.UseLine())
	case (o.caCert == "") != (o.caKey == ""):
		return cli.Usagef("cluster init: --ca-cert and --ca-key need each other")
	case o.days < 1 || o.days > maxDays:
		return cli.Usagef("--days must be between 1 and %d, not %d", maxDays, o.days)
	case o.port == 0 || o.controllerPort == 0:
		return cli.Usagef("--port and --controller-port must not be 0")
	case len(o.logDirs) == 0:
		return cli.Usagef("--log-dirs needs at least one directory")
	}
	onlyForNew := []string{"cluster", "config-dir", "port", "controller-port", "https-port"}
	if o.renew {
		onlyForNew = append(onlyForNew, "log-dirs")
	}
	if i := slices.IndexFunc(onlyForNew, cmd.Flags().Changed); i >= 0 && (o.add || o.renew) {
		return cli.Usagef("cluster init: --%s applies only to a new cluster: edit the hosts' %s instead",
			onlyForNew[i], serverFile)
	}
	return nil
}

func (o *options) run(cmd *cobra.Command, args []string) error {
	if err := o.checkFlags(cmd, args); err != nil {
		return err
	}
	path, err := filepath.Abs(o.dir)
	if err != nil {
		return err
	}
	d := directory(path)
	r := &report{ClientFile: d.admin(ClientFile), Warnings: []string{}}
	switch {
	case o.renew:
		err = o.renewAll(d, r)
	case o.add:
		if !cmd.Flags().Changed("log-dirs") {
			o.logDirs = nil
		}
		err = o.addHosts(d, args, r)
	default:
		err = o.create(d, args, r)
	}
	if err != nil {
		return err
	}
	r.Warnings = append(r.Warnings, findNamesThatJavaRejects(r.Nodes)...)
	err = o.out.Print(cmd.OutOrStdout(), r, func(w io.Writer) { o.print(w, r) })
	if err == nil && len(r.Omitted) > 0 {
		return cli.WithCode(cli.ExitPartial, "the certificate of the voter(s) %s was not renewed, because %s has no "+
			"directory for them: copy it back from the host and renew again. Remove a voter that has left from %s in "+
			"each %s", strings.Join(r.Omitted, ","), d.host(""), config.Quorum, serverFile)
	}
	return err
}

func (o *options) create(d directory, args []string, r *report) error {
	if entries, _ := os.ReadDir(string(d)); len(entries) > 0 { // Writing reports any other error.
		return fmt.Errorf("%s is not empty, and keys are never overwritten: use --add or --renew, or another --dir", d)
	}
	nodes, err := o.layOut(args, r)
	if err != nil {
		return err
	}
	for i := range nodes {
		nodes[i].Dir = d.host(nodes[i].Host)
	}
	ca := &issuer{isOwn: o.caCert == ""}
	if ca.isOwn {
		ca.Authority, err = certs.NewAuthority(time.Now().AddDate(authorityYears, 0, 1))
	} else {
		ca.Authority, err = loadAuthority(o.caCert, o.caKey)
	}
	if err != nil {
		return err
	}
	if err := o.prepareIssuer(ca, r); err != nil {
		return err
	}
	r.Nodes = nodes
	r.Warnings = append(r.Warnings, findRisks(nodes)...)
	for _, path := range append(slices.Clip(o.logDirs), o.etc) {
		if !filepath.IsAbs(path) {
			r.Warnings = append(r.Warnings, path+" is relative, so it depends on where a broker is started")
		}
	}
	return d.create(&o.site, nodes, ca)
}

func (o *options) layOut(args []string, r *report) ([]node, error) {
	if o.clusterFile == "" {
		nodes, err := parseHosts(args)
		if err == nil {
			layOutHosts(nodes)
		}
		return nodes, err
	}
	f, err := clusterfile.Load(o.clusterFile, "")
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	for _, n := range f.Nodes {
		if n.Disks > len(o.logDirs) {
			return nil, cli.Usagef("node %d has %d disks, but --log-dirs names %d: name a directory for each",
				n.ID, n.Disks, len(o.logDirs))
		}
	}
	if len(f.Topics) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf(
			"%s has %d topic(s): create them with 'highwater topic create' once the cluster runs",
			o.clusterFile, len(f.Topics)))
	}
	return layOutFile(f, args)
}

func (o *options) addHosts(d directory, args []string, r *report) error {
	added, err := parseHosts(args)
	if err != nil {
		return err
	}
	nodes, ca, err := o.open(d, r)
	if err != nil {
		return err
	}
	if err := o.prepareIssuer(ca, r); err != nil {
		return err
	}
	var like node
	for _, n := range nodes {
		if slices.ContainsFunc(added, func(a node) bool { return a.Host == n.Host }) {
			return fmt.Errorf("%s is node %d already, and its key is never overwritten: copy %s again",
				n.Host, n.ID, n.Dir)
		}
		if !n.Dedicated {
			like = n
		}
	}
	if like.Host == "" {
		return fmt.Errorf("%s has no broker whose configuration the new ones could get: restore one's directory", d)
	}
	for _, n := range added {
		n.Dir = d.host(n.Host)
		n.ID, err = d.takeNodeID(nodes)
		if err != nil {
			return err
		}
		warnings, err := d.add(n, like, o.logDirs, ca)
		if err != nil {
			return err
		}
		r.Warnings = append(r.Warnings, warnings...)
		nodes = append(nodes, n)
		r.Nodes = append(r.Nodes, n)
	}
	r.Warnings = append(r.Warnings, findRisks(nodes)...)
	o.adoptPaths(like)
	return nil
}

// adoptPaths makes the printed commands use the directories that the configuration of n names.
func (o *options) adoptPaths(n node) {
	if keystore := n.setting(config.Keystore); keystore != "" {
		o.etc = filepath.Dir(keystore)
	}
	if o.logDirs == nil {
		o.logDirs = splitList(n.setting(config.LogDirs))
	}
}

func (o *options) renewAll(d directory, r *report) error {
	nodes, ca, err := o.open(d, r)
	if err != nil {
		return err
	}
	if ca.isOwn && ca.Expires().Before(time.Now().AddDate(1, 0, o.days)) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the authority is renewed too: give every client the new %s "+
			"before %s", d.admin(TruststoreFile), ca.Expires().Format(time.DateOnly)))
		if err := ca.Extend(time.Now().AddDate(authorityYears, 0, 1)); err != nil {
			return err
		}
	}
	if err := o.prepareIssuer(ca, r); err != nil {
		return err
	}
	r.Nodes, r.Omitted = nodes, findMissingVoters(nodes)
	o.adoptPaths(nodes[0])
	warnings, err := d.renew(nodes, ca)
	r.Warnings = append(r.Warnings, warnings...)
	return err
}

// open returns the nodes and the authority of an existing cluster.
func (o *options) open(d directory, r *report) ([]node, *issuer, error) {
	nodes, err := d.readNodes()
	if err != nil {
		return nil, nil, err
	}
	ca := &issuer{isOwn: o.caCert == ""}
	if ca.isOwn {
		ca.Authority, err = loadAuthority(d.admin(TruststoreFile), d.admin(authorityKeyFile))
		if err != nil {
			err = fmt.Errorf("%w\nIf the cluster has your own authority, or is changing to a new one, name it with "+
				"--ca-cert and --ca-key", err)
		}
	} else {
		ca.Authority, err = loadAuthority(o.caCert, o.caKey)
	}
	if err != nil {
		return nil, nil, err
	}
	ca.extraNames, err = d.readExtraNames()
	if err != nil {
		return nil, nil, err
	}
	replaces, err := d.checkSuccessor(nodes, ca)
	if replaces {
		r.Warnings = append(r.Warnings, "the authority changes: copy no certificate before every host and every "+
			"client trusts the new one, and remove the old one from each "+TruststoreFile+" once no host uses it")
	}
	return nodes, ca, err
}

func loadAuthority(certFile, keyFile string) (*certs.Authority, error) {
	chain, certErr := certs.ReadFile(certFile)
	key, keyErr := certs.ReadFile(keyFile)
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, cli.Usagef("cannot read the authority: %w", err)
	}
	ca, err := certs.LoadAuthority(chain, key)
	if err != nil {
		return nil, cli.Usagef("%s and %s are no authority with an unencrypted key: %w", certFile, keyFile, err)
	}
	return ca, nil
}

// prepareIssuer decides when the new certificates expire, which is no later than their authority does. It also
// warns of clients that would reject the authority.
func (o *options) prepareIssuer(ca *issuer, r *report) error {
	ca.expires = time.Now().AddDate(0, 0, o.days).Truncate(time.Second)
	end := ca.Expires()
	if end.Before(time.Now()) {
		return fmt.Errorf("the authority has expired on %s: renew it, or follow \"Replace the authority\" in the "+
			"operations guide", end.Format(time.DateOnly))
	}
	if end.Before(ca.expires) {
		ca.expires = end
		r.Warnings = append(r.Warnings, "the certificates expire early, together with their authority: renew or "+
			"replace it")
	}
	r.Expires = ca.expires
	r.Warnings = append(r.Warnings, ca.Incompatibilities()...)
	return nil
}

func (o *options) print(w io.Writer, r *report) {
	cli.Table(w, func(row func(...any)) {
		row("NODE", "HOST", "RACK", "ROLE", "DIRECTORY")
		for _, n := range r.Nodes {
			row(n.ID, n.Host, cmp.Or(n.Rack, "-"), n.role(), n.Dir)
		}
	})
	cli.Linef(w, "The certificates expire on %s.\n", r.Expires.Format(time.DateOnly))
	first := r.Nodes[0]
	source, target := quote.Shell(first.Dir+"/"), quote.Shell("root@"+first.Host+":"+o.etc+"/")
	if o.renew {
		cli.Linef(w, "Copy %s and %s to each host. The brokers need no restart. For example:", keystoreFile,
			TruststoreFile)
		cli.Linef(w, "  rsync -ac --chown=highwater:highwater %s*.pem %s", source, target)
	} else {
		cli.Linef(w, "Copy each directory to its host, and start the broker there. For example:")
		cli.Linef(w, "  rsync -ac --chown=highwater:highwater %s %s", source, target)
		if len(o.logDirs) > 0 {
			var dirs []string
			for _, dir := range o.logDirs {
				dirs = append(dirs, quote.Shell(quote.Shell(dir))) // The host's shell parses the words again.
			}
			cli.Linef(w, "  ssh root@%s install -d -o highwater %s", first.Host, strings.Join(dirs, " "))
		}
		if o.etc == packageConfigDir {
			cli.Linef(w, "  ssh root@%s systemctl enable --now --no-block highwater", first.Host)
		} else {
			cli.Linef(w, "  highwater serve --config %s/server.properties    # on %s", quote.Shell(o.etc), first.Host)
		}
	}
	if !o.renew && !o.add {
		cli.Linef(w, "Then connect as the administrator:")
		cli.Linef(w, "  highwater profile create NAME --from %s --use", quote.Shell(r.ClientFile))
		cli.Linef(w, "  highwater cluster status --wait 5m")
		cli.Linef(w, "Prometheus logs in as %s, with the password in %s.", config.MetricsUser,
			filepath.Join(filepath.Dir(r.ClientFile), metricsFile))
	}
	for _, warning := range r.Warnings {
		cli.Linef(w, "warning: %s", warning)
	}
}

func (n node) role() string {
	switch {
	case n.Dedicated:
		return "controller"
	case n.Voter:
		return "broker,voter"
	}
	return "broker"
}
