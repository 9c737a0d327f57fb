package security

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/textfile"
	"github.com/leasecache/leasecache/server/admin/api"
)

// User returns the command user.
func User(o *cli.Options) *cobra.Command {
	var req api.UserRequest
	var secretFile string
	change := func(action, short, done string) *cobra.Command {
		return &cobra.Command{
			Use: action + " NAME", Short: short, Args: cli.Exactly(1), ValidArgsFunction: completeUser(o),
			RunE: cli.MarkFailure(func(c *cobra.Command, args []string) (err error) {
				req.Action, req.Name = action, args[0]
				if c.Flags().Changed("secret-file") {
					if req.Secret, err = readSecret(c, secretFile); err != nil {
						return err
					}
				}
				return changeUser(c, o, req, fmt.Sprintf(done, req.Name))
			}),
		}
	}
	add := change(api.UserAdd, "Add a user, and print its secret once", "added user %s")
	add.Example = "  leasectl user add shop --allow read,write,invalidate,intend=shop: --allow fence\n  leasectl user add ann --allow administer"
	add.ValidArgsFunction = cobra.NoFileCompletions
	set := change(api.UserSet, "Replace the rights of a user, including on its open connections", "user %s has the new rights")
	rotate := change(api.UserRotate, "Give a user a second secret, and print it once", "the old secret of %[1]s is valid until `leasectl user retire %[1]s`")
	retire := change(api.UserRetire, "Revoke the older of a user's two secrets, and close the connections that used it", "user %s has only its newest secret")
	remove := change(api.UserRemove, "Remove a user, and close its connections", "removed user %s")
	for _, c := range []*cobra.Command{add, set} {
		c.Flags().StringArrayVar(&req.Allow, "allow", nil, "`RIGHTS=PREFIX`, or RIGHTS for all keys; may be repeated. RIGHTS are some of read,write,invalidate,intend,fence,administer")
		_ = c.MarkFlagRequired("allow") // the flag exists
	}
	for _, c := range []*cobra.Command{add, rotate} {
		c.Flags().StringVar(&secretFile, "secret-file", "", "take the secret from this `FILE`, or from stdin with -, instead of generating one")
	}
	add.Flags().BoolVar(&req.NoSecret, "no-secret", false, "create no secret; the user logs in with a client certificate for this name")
	add.MarkFlagsMutuallyExclusive("secret-file", "no-secret")
	rotate.Flags().BoolVar(&req.Force, "force", false, "replace the newer of two secrets")
	remove.Flags().BoolVar(&req.Force, "force", false, "remove the user even if it is the last one")
	list := &cobra.Command{
		Use: "list", Short: "List the users and their rights", Args: cobra.NoArgs,
		RunE: cli.MarkFailure(func(c *cobra.Command, _ []string) error { return cli.Get(c, o, api.PathUsers, nil, usersText) }),
	}
	user := &cobra.Command{
		Use:   "user",
		Short: "Manage the users of the cluster, and their rights",
		Long:  "Manage the users of the cluster, and their rights. Once there is a user, all clients and leasectl must log in. See docs/operate/tls.md.",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	user.AddCommand(add, list, set, rotate, retire, remove)
	return user
}

func readSecret(c *cobra.Command, path string) (secret string, err error) {
	var text []byte
	if path == "-" {
		text, err = io.ReadAll(c.InOrStdin())
	} else {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return "", fmt.Errorf("--secret-file: %w", err)
	}
	secret = strings.TrimSpace(textfile.Decode(text))
	if secret == "" {
		return "", fmt.Errorf("--secret-file %s is empty", path)
	}
	if textfile.IsGarbled(secret) {
		return "", fmt.Errorf("--secret-file %s has invalid characters; %s", path, textfile.Hint)
	}
	return secret, nil
}

// changeUser prints nothing but a generated secret to stdout, so that a script can store it.
func changeUser(c *cobra.Command, o *cli.Options, req api.UserRequest, done string) error {
	var d api.UserDone
	reply, err := o.Command(c.Context(), api.PathUsers, req, &d)
	if err != nil {
		return err
	}
	if d.Secret != "" && !o.JSON() {
		if _, err := fmt.Fprintln(c.OutOrStdout(), d.Secret); err != nil {
			return err
		}
		c.SetOut(c.ErrOrStderr())
	}
	return o.ShowDone(c, reply, d.Done, done)
}

func usersText(w io.Writer, u *api.Users) error {
	t := render.NewTable("USER", "RIGHTS", "LOGS IN BY")
	for _, user := range u.Users {
		by := map[int64]string{0: "certificate", 1: "secret or certificate", 2: "two secrets or certificate"}[user.Secrets]
		if user.FileOf != "" {
			by = "--auth-file of " + user.FileOf + ", client port only"
		}
		t.Add(api.NameOf([]byte(user.Name)).String(), strings.Join(user.Allow, " "), by)
	}
	if u.LoginRequired {
		return t.Write(w, "no users, and clients must log in: `leasectl user add` adds one")
	}
	return t.Write(w, "no users: clients need no login")
}
