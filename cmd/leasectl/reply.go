package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
)

// show prints the reply: with -o json as it is, indented; otherwise as text does.
func (o *options) show(w io.Writer, reply []byte, text func(io.Writer) error) error {
	if o.json() {
		return render.JSON(w, json.RawMessage(bytes.TrimSpace(reply)))
	}
	return text(w)
}

// get requests a path and shows the reply.
func get[T any](c *cobra.Command, o *options, path string, query url.Values, text func(io.Writer, *T) error) error {
	var value T
	reply, err := o.Request(c.Context(), http.MethodGet, path, query, nil, &value)
	if err != nil {
		return err
	}
	return o.show(c.OutOrStdout(), reply, func(w io.Writer) error { return text(w, &value) })
}
