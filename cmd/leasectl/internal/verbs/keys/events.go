package keys

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/admin/api"
)

// followEvery is the pause between two requests for new events.
const followEvery = 250 * time.Millisecond

// Watch returns the command watch.
func Watch(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Show the leases, fills, stores, invalidations and intents of the whole cluster as they happen",
		Long: `Show the leases, fills, stores, invalidations and intents of the whole cluster as they happen, until ctrl-C.

PREFIX selects keys and tags. Hits are not events; "leasectl hotkeys" shows the most requested keys. With -o json, each event is one line.`,
	}
	var format cli.KeyFlags
	format.Register(c)
	past := c.Flags().Bool("past", false, "begin with the recent events that the nodes remember")
	c.RunE = func(c *cobra.Command, args []string) error {
		q, err := format.PrefixQuery(c, args)
		if err != nil {
			return err
		}
		if !*past {
			q.Set("cursor", api.CursorNow)
		}
		return newEventPrinter(c, o, q).run(api.DefaultLimit, true)
	}
	return c
}

// Trace returns the command trace.
func Trace(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "trace KEY",
		Short: "Show why a key misses: who has leased, filled and invalidated it, and with which TTL",
		Long: `Show the recent history of a key: when it was leased, filled and invalidated, and by which client.

If a key is always a miss, look at what follows each "granted":

filled, stored  the value was cached; its TTL may be short, or a writer may invalidate it soon
rejected        the fill was refused, for the reason shown; "voided" names the writer
too_large       the value is above --max-item-size, or above 1 MiB for a durable key; a set then also removes a cached value
no_room         the node had no memory for the value
released        the reader sent no value: its load failed, found no row, or cannot be cached; see that program's errors and log
nothing         the load still runs, or its reader has died; see "leasectl leases"

It includes flushes, and the tags of the key's fills. Nodes remember a bounded number of events, until they stop.
A touch and an eviction are no events; "leasectl inspect" shows the present TTL.
With -o json, each event is one line.` + spellingHelp,
		Args: oneKey,
	}
	var format cli.KeyFlags
	format.Register(c)
	follow := c.Flags().BoolP("follow", "f", false, "keep showing new events until ctrl-C")
	limit := c.Flags().Int("limit", 100, fmt.Sprintf("maximum number of past events to show, up to %d", api.MaxEvents))
	c.RunE = func(c *cobra.Command, args []string) error {
		format.Warn(c, args[0])
		name, err := format.Name(args[0])
		if err != nil {
			return err
		}
		if *limit < 1 || *limit > api.MaxEvents {
			return fmt.Errorf("%w: --limit must be from 1 to %d", cli.ErrUsage, api.MaxEvents)
		}
		return newEventPrinter(c, o, query(name)).run(*limit, *follow)
	}
	return c
}

// eventPrinter prints events, and remarks about them to standard error.
type eventPrinter struct {
	c     *cobra.Command
	o     *cli.Options
	query url.Values
	table *render.StreamTable
}

func newEventPrinter(c *cobra.Command, o *cli.Options, q url.Values) *eventPrinter {
	return &eventPrinter{c, o, q, render.NewStreamTable("TIME", "NODE", "EVENT", "KEY", "BY", "DETAILS")}
}

// run prints up to limit past events, and then maybe the new ones.
func (p *eventPrinter) run(limit int, follow bool) error {
	past, err := p.next(limit)
	if err != nil {
		return err
	}
	switch {
	case len(past.Events) == 0 && len(past.Missing) == 0 && !follow:
		p.c.PrintErrln("the nodes remember no event of this key; --follow shows new events, and `leasectl inspect` shows its state")
	case past.Truncated:
		p.c.PrintErrln("earlier events may be missing: the nodes have forgotten them, or they are beyond the limit")
	}
	if err := p.print(past.Events); err != nil || !follow {
		return cmp.Or(err, cli.MissingError(past.Missing))
	}
	p.c.PrintErrln("waiting for events; press ctrl-C to stop")
	return p.follow()
}

// follow continues while nodes fail, because that is when people watch. It reports each failure when it begins.
func (p *eventPrinter) follow() error {
	var last api.Events
	for ctx := p.c.Context(); ; {
		select {
		case <-ctx.Done():
		case <-time.After(followEvery):
		}
		got, err := p.next(api.MaxEvents)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			got.Missing = []api.NodeError{{Node: p.o.Server, Error: err.Error()}}
		}
		for _, m := range got.Missing {
			if !slices.ContainsFunc(last.Missing, func(was api.NodeError) bool { return was.Node == m.Node }) {
				p.c.PrintErrln(render.OneLine(fmt.Errorf("no events from %s: %s; retrying", m.Node, m.Error)))
			}
		}
		if got.Truncated && !last.Truncated {
			p.c.PrintErrln("events come faster than they are shown, so some may be skipped")
		}
		if err := p.print(got.Events); err != nil {
			return err
		}
		last = got
	}
}

func (p *eventPrinter) next(limit int) (got api.Events, err error) {
	p.query.Set("limit", strconv.Itoa(limit))
	if _, err = p.o.Request(p.c.Context(), http.MethodGet, api.PathEvents, p.query, nil, &got); err != nil {
		return api.Events{}, err
	}
	p.query.Set("cursor", got.Cursor)
	return got, nil
}

func (p *eventPrinter) print(events []api.Event) error {
	w := p.c.OutOrStdout()
	for _, e := range events {
		if p.o.JSON() {
			if err := json.NewEncoder(w).Encode(e); err != nil {
				return err
			}
			continue
		}
		key := "-"
		if e.Name != (api.Name{}) {
			key = e.Name.String()
		}
		p.table.Add(e.Time.Local().Format(time.StampMilli), render.Quote(e.Node), fmt.Sprintf("%-11s", e.Kind), key, render.Quote(eventOrigin(&e)), eventDetails(&e))
	}
	return p.table.Flush(w)
}

func eventOrigin(e *api.Event) string {
	by := e.Client
	if e.User != "" {
		by = e.User + "@" + by
	}
	if e.Via != "" {
		by += " via " + e.Via
	}
	return cmp.Or(strings.TrimSpace(by), "-")
}

func eventDetails(e *api.Event) string {
	var parts []string
	if e.Token != 0 {
		parts = append(parts, fmt.Sprintf("L%d", e.Token))
	}
	if e.Reason != "" {
		parts = append(parts, "reason: "+e.Reason)
	}
	if e.LoadMS > 0 {
		parts = append(parts, fmt.Sprint("loaded in ", time.Duration(e.LoadMS)*time.Millisecond))
	}
	if e.TTLMS != nil {
		parts = append(parts, ttlText(*e.TTLMS))
	}
	switch e.Kind {
	case lease.EventTooLarge.String():
		parts = append(parts, "not stored: the value is too large")
	case lease.EventNoRoom.String():
		parts = append(parts, "not stored: the node had no memory for the value")
	}
	for _, tag := range e.Tags {
		parts = append(parts, "tag "+tag.String())
	}
	return strings.Join(parts, ", ")
}

func ttlText(ms int64) string {
	switch {
	case ms < 0:
		return "no TTL"
	case ms == 0:
		return "expired at once: its TTL is negative, or a date in the past (above 30 days, it is a Unix time)"
	}
	return fmt.Sprint("TTL ", time.Duration(ms)*time.Millisecond)
}
