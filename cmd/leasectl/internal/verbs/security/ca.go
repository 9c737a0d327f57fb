package security

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/certs"
)

const maxCertificateDays = 3650

// caCommand has the flags of the subcommands of ca.
type caCommand struct {
	*cli.Options
	nodes, clients, admins []string
	days                   int
	ttl                    time.Duration
}

// CA returns the command ca.
func CA(o *cli.Options) *cobra.Command {
	ca := &caCommand{Options: o}
	create := &cobra.Command{
		Use:   "init DIR",
		Short: "Create a certificate authority and the certificates of a cluster",
		Long: `Create a certificate authority and the certificates of a cluster.

The command writes ca.crt and ca.key to DIR. Each certificate gets its own directory for --tls-dir: DIR/admin, and DIR/NAME for each name.
Keep ca.key secret: it can sign any certificate, and no node needs it to run.`,
		Example: "  leasectl ca init certs --node n1=10.0.0.1 --node n2=10.0.0.2 --node n3=10.0.0.3,n3.example.com",
		Args:    cli.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			ca.admins = append([]string{"admin"}, ca.admins...)
			return ca.issue(c, args[0], certs.NewAuthority)
		},
	}
	issue := &cobra.Command{
		Use:     "issue DIR",
		Short:   "Issue more certificates with the authority in DIR",
		Example: "  leasectl ca issue certs --node n4=10.0.0.4 --client shop",
		Args:    cli.Exactly(1),
		RunE:    func(c *cobra.Command, args []string) error { return ca.issue(c, args[0], openAuthority) },
	}
	renew := &cobra.Command{
		Use:   "renew DIR [NAME]...",
		Short: "Replace DIR/NAME/tls.crt with a new certificate for the same key; without a NAME, renew all",
		Long: `Replace DIR/NAME/tls.crt with a new certificate for the same key; without a NAME, renew all.

Then copy each tls.crt to the node or client that uses it. A node loads it without a restart.`,
		Example: "  leasectl ca renew certs n1",
		Args:    func(c *cobra.Command, args []string) error { return cli.Exactly(max(len(args), 1))(c, args) },
		RunE:    ca.renew,
	}
	token := &cobra.Command{
		Use:   "token DIR",
		Short: "Print a join token, with which a new node gets its certificate",
		Long: `Print a join token, with which a new node gets its certificate.

Start the new node with the token in LEASECACHED_JOIN_TOKEN, an empty --tls-dir, and --join with a node that has ca.key beside its ca.crt.
Until the token expires, anyone who has it can join as that node.`,
		Example: "  leasectl ca token certs --node n4=10.0.0.4",
		Args:    cli.Exactly(1),
		RunE:    ca.token,
	}
	token.Flags().DurationVar(&ca.ttl, "ttl", 15*time.Minute, "how long the token can be used, at most 24h")
	for _, c := range []*cobra.Command{create, issue, token} {
		c.Flags().StringArrayVar(&ca.nodes, "node", nil, "a node, and the hosts at which clients reach it besides loopback: `NAME=HOST[,HOST]`")
	}
	for _, c := range []*cobra.Command{create, issue} {
		c.Flags().StringArrayVar(&ca.clients, "client", nil, "a client that logs in as the user `NAME`")
		c.Flags().StringArrayVar(&ca.admins, "admin", nil, "another administrator `NAME`, with all rights")
	}
	group := &cobra.Command{
		Use: "ca", Short: "Create and renew certificates for TLS; needs no server", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	group.PersistentFlags().IntVar(&ca.days, "days", 365, "how long the certificates are valid")
	for _, c := range []*cobra.Command{create, issue, renew, token} {
		c.PreRunE, c.RunE, c.ValidArgsFunction = ca.checkDays, cli.MarkFailure(c.RunE), completeDirectory
		group.AddCommand(c)
	}
	renew.ValidArgsFunction = completeCertificate
	return group
}

func (ca *caCommand) checkDays(*cobra.Command, []string) error {
	if ca.days < 1 || ca.days > maxCertificateDays {
		return fmt.Errorf("--days %d: use 1 to %d", ca.days, maxCertificateDays)
	}
	return nil
}

func (ca *caCommand) life() time.Duration { return time.Duration(ca.days) * 24 * time.Hour }

func openAuthority(dir string) (*certs.Authority, error) {
	a, err := certs.OpenAuthority(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: give the directory that `leasectl ca init` created", err)
	}
	return a, err
}

// subjects returns the subjects that the flags name. There must be at least one.
func (ca *caCommand) subjects() (all []certs.Subject, err error) {
	for _, name := range ca.admins {
		all = append(all, certs.Subject{Role: certs.RoleAdmin, Name: name})
	}
	for _, node := range ca.nodes {
		name, hosts, ok := strings.Cut(node, "=")
		if !ok {
			return nil, fmt.Errorf("%w: --node %.80q: use NAME=HOST, such as n1=10.0.0.1", cli.ErrUsage, node)
		}
		all = append(all, certs.Subject{Role: certs.RoleNode, Name: name, Hosts: strings.Split(hosts, ",")})
	}
	for _, name := range ca.clients {
		all = append(all, certs.Subject{Role: certs.RoleClient, Name: name})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: give --node, --client or --admin", cli.ErrUsage)
	}
	taken := map[string]bool{"ca.crt": true, "ca.key": true}
	for _, s := range all {
		if err := s.Check(); err != nil {
			return nil, fmt.Errorf("%w: --%s: %w", cli.ErrUsage, s.Role, err)
		}
		name := strings.ToLower(s.Name) // as some file systems do
		if taken[name] {
			return nil, fmt.Errorf("%w: the name %s is taken: each certificate needs its own", cli.ErrUsage, s.Name)
		}
		taken[name] = true
	}
	return all, nil
}

// issue checks all names first, so that a mistake leaves nothing behind.
func (ca *caCommand) issue(c *cobra.Command, dir string, open func(string) (*certs.Authority, error)) error {
	subjects, err := ca.subjects()
	if err != nil {
		return err
	}
	for _, s := range subjects {
		if to := filepath.Join(dir, s.Name); certs.InDir(to).HasCert() {
			return fmt.Errorf("%s already has a certificate: `leasectl ca renew` extends it, and `leasectl ca issue` creates certificates for other names", to)
		}
	}
	a, err := open(dir)
	if err != nil {
		return err
	}
	var made []issuedCertificate
	for _, s := range subjects {
		to := filepath.Join(dir, s.Name)
		cert, err := a.Issue(to, s, ca.life())
		if err != nil {
			return err
		}
		made = append(made, issuedTo(to, cert))
	}
	return ca.report(c, made)
}

func (ca *caCommand) renew(c *cobra.Command, args []string) error {
	dir, names := args[0], args[1:]
	a, err := openAuthority(dir)
	if err != nil {
		return err
	}
	present, err := certificateNames(dir)
	if err != nil {
		return err
	}
	if len(present) == 0 && len(names) == 0 {
		return fmt.Errorf("%s has no directory with a tls.crt: copy the certificate to %s", dir, filepath.Join(dir, "NAME", "tls.crt"))
	}
	if len(names) == 0 {
		names = present
	}
	// One bad directory must not let the certificates after it expire.
	var made []issuedCertificate
	var failed error
	for _, name := range names {
		to := filepath.Join(dir, name)
		cert, err := a.Renew(to, ca.life())
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; the names in %s are %q", err, dir, present)
		}
		failed = errors.Join(failed, err)
		if err == nil {
			made = append(made, issuedTo(to, cert))
		}
	}
	if len(made) == 0 {
		return failed
	}
	return errors.Join(failed, ca.report(c, made))
}

// certificateNames returns the directories in dir that have a certificate.
func certificateNames(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if certs.InDir(filepath.Join(dir, e.Name())).HasCert() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (ca *caCommand) token(c *cobra.Command, args []string) error {
	switch {
	case len(ca.nodes) != 1:
		return fmt.Errorf("%w: give one --node NAME=HOST", cli.ErrUsage)
	case ca.ttl < time.Second || ca.ttl > 24*time.Hour:
		return fmt.Errorf("%w: --ttl %v: use 1s to 24h", cli.ErrUsage, ca.ttl)
	}
	subjects, err := ca.subjects()
	if err != nil {
		return err
	}
	a, err := openAuthority(args[0])
	if err != nil {
		return err
	}
	token, err := a.Token(subjects[0], ca.life(), ca.ttl)
	if err != nil {
		return err
	}
	if ca.JSON() {
		return render.JSON(c.OutOrStdout(), map[string]string{"token": token})
	}
	_, err = fmt.Fprintln(c.OutOrStdout(), token)
	return err
}

// issuedCertificate is a line of the output.
type issuedCertificate struct {
	Dir     string    `json:"dir"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Expires time.Time `json:"expires"`
	Hosts   []string  `json:"hosts,omitempty"`
}

func issuedTo(dir string, c *x509.Certificate) issuedCertificate {
	s := certs.SubjectOf(c)
	return issuedCertificate{dir, s.Name, s.Role.String(), c.NotAfter, s.Hosts}
}

func (ca *caCommand) report(c *cobra.Command, made []issuedCertificate) error {
	if ca.JSON() {
		return render.JSON(c.OutOrStdout(), map[string]any{"certificates": made})
	}
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TLS-DIR\tROLE\tEXPIRES\tHOSTS")
	for _, m := range made {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", m.Dir, m.Role, m.Expires.Format(time.DateOnly), strings.Join(m.Hosts, ","))
	}
	return w.Flush()
}
