package keys

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Invalidate returns the command invalidate.
func Invalidate(o *cli.Options) *cobra.Command {
	var keys cli.KeyFlags
	var tag string
	c := &cobra.Command{
		Use:   "invalidate KEY... | --tag TAG",
		Short: "Drop the values of keys and void their leases, as a writer does after its commit",
		Long: `Drop the values of keys and void their leases, as a writer does after its commit.

After it succeeds, no reader gets an older value from the cache. It is always safe to repeat it.

The output says whether each key had a value. The typed caches of the Go client write a space as %20 and % as %25, and
put the client's namespace first. If a key had no value, but another spelling of its UUID has one, the output names that key.` + spellingHelp,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			req, err := invalidateRequest(keys, args, tag, c.Flags().Changed("tag"))
			if err != nil {
				return err
			}
			keys.Warn(c, args...)
			cli.WarnOfNames(c, tag)
			var done api.Invalidated
			reply, err := o.Command(c.Context(), api.PathInvalidate, req, &done)
			if err != nil {
				return err
			}
			if len(done.Keys) != len(args) || (done.Tag == "") != (tag == "") {
				return o.Unconfirmed("invalidation")
			}
			return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error {
				if err := invalidatedText(w, &done); err != nil {
					return err
				}
				return nameOtherSpellings(c.Context(), o, w, &done)
			})
		},
	}
	keys.Register(c)
	c.Flags().StringVar(&tag, "tag", "", "invalidate all values with this tag, instead of keys")
	return c
}

func invalidateRequest(keys cli.KeyFlags, args []string, tag string, byTag bool) (api.InvalidateRequest, error) {
	var req api.InvalidateRequest
	switch {
	case byTag && len(args) > 0:
		return req, fmt.Errorf("%w: give keys or --tag, not both", cli.ErrUsage)
	case byTag && (tag == "" || len(tag) > maxTag):
		return req, fmt.Errorf("%w: a tag has 1 to %d bytes", cli.ErrUsage, maxTag)
	case !byTag && len(args) == 0:
		return req, fmt.Errorf("%w: give the keys to invalidate, or a --tag", cli.ErrUsage)
	}
	req.Tag = tag
	for _, arg := range args {
		n, err := keys.Name(arg)
		if err != nil {
			return req, err
		}
		if n.Key64 != "" {
			req.Keys64 = append(req.Keys64, n.Key64)
		} else {
			req.Keys = append(req.Keys, n.Key)
		}
	}
	return req, nil
}

const maxTag = 64

func invalidatedText(w io.Writer, d *api.Invalidated) error {
	if d.Tag != "" {
		_, err := fmt.Fprintf(w, "tag %q is invalidated in every shard\n%s", d.Tag, spellingHint(d.Tag, keyformat.Tag(d.Tag, "")))
		return err
	}
	t := render.NewTable("LEASES VOID BELOW#", "KEY", "VALUE")
	var hint string
	for _, k := range d.Keys {
		value := "unknown"
		if k.Dropped != nil {
			value = map[bool]string{true: "dropped", false: "none was cached"}[*k.Dropped]
		}
		if key, _ := k.Bytes(); value != "dropped" { // the node has decoded it
			hint = cmp.Or(hint, spellingHint(string(key), string(keyformat.Escape(nil, string(key), ""))))
		}
		t.Add(uint64(k.Token), k.Name, value)
	}
	if err := t.Write(w, "no key was invalidated"); err != nil {
		return err
	}
	_, err := io.WriteString(w, hint)
	return err
}

// spellingHint returns a line that names the typed spelling of a key or tag, unless the given name is such a spelling already.
func spellingHint(given, typed string) string {
	if cli.WithoutStrayCharacters(given) != given { // the warning has the likelier cause
		return ""
	}
	if plain, err := keyformat.Unescape(given); typed == given || err == nil && plain != given || strings.Contains(given, ":%h") {
		return ""
	}
	return fmt.Sprintf("A typed cache spells %q as %q. If you meant that, repeat the command with it.\n", given, typed)
}

// maxSearched is the number of keys for which nameOtherSpellings asks the nodes.
const maxSearched = 25

// nameOtherSpellings looks for the values that an operator has probably meant. It does not drop them, because they may be sessions.
func nameOtherSpellings(ctx context.Context, o *cli.Options, w io.Writer, d *api.Invalidated) error {
	searched := 0
	for _, k := range d.Keys {
		others := mapping.OtherUUIDSpellings(k.Key)
		if k.Dropped != nil && *k.Dropped || others == nil || searched == maxSearched {
			continue
		}
		searched++
		for _, other := range others {
			var found api.OwnedKey
			_, err := o.Request(ctx, http.MethodGet, api.PathKey, query(api.Name{Key: other}), nil, &found)
			if err != nil || found.Value == nil { // the invalidation has succeeded, and the user may lack the right to look
				continue
			}
			const hint = "The key %q has a value, and the same UUID in another spelling. If you meant that key, repeat the command with it.\n"
			if _, err := fmt.Fprintf(w, hint, other); err != nil {
				return err
			}
		}
	}
	return nil
}
