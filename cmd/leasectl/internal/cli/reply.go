package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Show prints the reply: with -o json as it is, indented; otherwise as text does.
func (o *Options) Show(w io.Writer, reply []byte, text func(io.Writer) error) error {
	if o.JSON() {
		return render.JSON(w, json.RawMessage(bytes.TrimSpace(reply)))
	}
	return text(w)
}

// Get requests a path and shows the reply.
func Get[T any](c *cobra.Command, o *Options, path string, query url.Values, text func(io.Writer, *T) error) error {
	var value T
	reply, err := o.Request(c.Context(), http.MethodGet, path, query, nil, &value)
	if err != nil {
		return err
	}
	return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error { return text(w, &value) })
}

// ShowDone prints done if the server has confirmed a command.
func (o *Options) ShowDone(c *cobra.Command, reply []byte, d api.Done, done string) error {
	if !d.OK {
		return o.Unconfirmed("command")
	}
	return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error {
		if d.Says != "" {
			done += ": " + d.Says
		}
		_, err := fmt.Fprintln(w, done)
		return err
	})
}

// PollInterval is how often a command asks a node again while it waits for something.
const PollInterval = 200 * time.Millisecond
