package db

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// kindName matches the name that top gives a statement.
var kindName = regexp.MustCompile(`^\S*sql:[0-9a-f]{8}-\w+:?(\s|$)`)

// explainReported shows what a program has found out about a statement. The cluster lacks its literals, and cuts a long text.
func explainReported(c *cobra.Command, o *cli.Options, text string) error {
	var overview api.Overview
	if _, err := o.Request(c.Context(), http.MethodGet, api.PathOverview, nil, nil, &overview); err != nil {
		return err
	}
	name := strings.TrimRight(kindName.FindString(text), ": ") + ":"
	i := slices.IndexFunc(overview.Kinds, func(k api.Kind) bool { return k.Prefix == name || k.Statement == text && k.Advice != "" })
	if i < 0 {
		return errors.New("no program has reported this statement in the last minute: give its SQL instead")
	}
	k := &overview.Kinds[i]
	if o.JSON() {
		return render.JSON(c.OutOrStdout(), map[string]any{"reported": k})
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "%d hits in %d reads of the last minute\n%s\n", k.Hits, k.Reads, cmp.Or(k.Advice, "its program reports nothing to cure"))
	return err
}
