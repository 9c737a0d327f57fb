package keys

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Inspect returns the command inspect.
func Inspect(o *cli.Options) *cobra.Command {
	var keys cli.KeyFlags
	c := &cobra.Command{
		Use:   "inspect KEY",
		Short: "Show the state of one key, and what a reader would get now",
		Long: `Show the state of one key, and what a reader would get now. The command changes nothing, except that a value
on disk comes back into memory.

shard      the shard of the key, its epoch, which grows with every start of the server, and its state. open: normal; doubt: a former
           writer may still commit, so nothing is cached; closed: the same for a short time after a restart
reader     what a reader would get
value      the stored value: its size, the client's flags, its version
parts      the markers of rows and tables, and the other values, from which it was made; if one has changed, a reader loads again
copies     the clients that have taken a copy into their own memory; a writer waits for those that are not idle
tier       where the value was found: memory or disk
lease      the right to fill the key: its token, its remaining time, the number of readers that wait for the value (parked), and its holder
intents    writers that have announced a change and have not finished; no reader can fill the key meanwhile
doubts     expired intents whose writers may still commit; a fence in the database clears them
last void  the token of the newest invalidation, store or intent that the node remembers; fills with smaller lease tokens are rejected` + spellingHelp,
		Args: oneKey,
		RunE: func(c *cobra.Command, args []string) error {
			keys.Warn(c, args[0])
			name, err := keys.Name(args[0])
			if err != nil {
				return err
			}
			state, reply, err := askOwner(c.Context(), o, api.PathInspect, name, relayInspect)
			if err != nil {
				return err
			}
			return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error { return inspectText(w, state) })
		},
	}
	keys.Register(c)
	return c
}

// readerAnswers describe what a reader would get.
var readerAnswers = map[string]string{
	api.AnswerHit:         "hit",
	api.AnswerChanged:     "miss: a part has changed; the reader would load the value again",
	api.AnswerUnconfirmed: "miss: a part is being written, is in doubt, has no proof, or cannot be read; the reader would load from the database",
	api.AnswerLease:       "miss: the reader would get the lease to fill the key",
	api.AnswerDurable:     "miss: the key is durable, so no reader gets a lease for it",
	api.AnswerWait:        "miss: another reader is loading the value; the reader would wait",
	api.AnswerUnproven:    "unproven: no follower has given a recent proof; the reader would load from the database and not fill",
	api.AnswerQuarantined: "quarantined: a writer's intent is open; the reader would load from the database and not fill",
	api.AnswerDoubt:       "in doubt: the reader would load from the database, and fill only after fencing it",
	api.AnswerClosed:      "closed: the shard waits until the bounded intents of its former owner have expired; the reader would load from the database",
}

func inspectText(w io.Writer, i *api.Inspect) error {
	state := i.ShardState
	if i.DoubtBelow > 0 {
		state += fmt.Sprintf(", cleared by a fence at %d", i.DoubtBelow)
	}
	if i.ClosedForMS > 0 {
		state += " for " + render.Millis(i.ClosedForMS)
	}
	reader := cmp.Or(readerAnswers[i.Answer], i.Answer)
	if i.Durable && i.Answer != api.AnswerDurable {
		reader = "plain commands see the value; a reader with leases would load from the database and not fill"
	}
	pairs := []string{
		"key", i.Name.String(),
		"shard", fmt.Sprintf("%d, epoch %d, %s", i.Shard, i.Epoch, state),
		"reader", reader,
		"value", valueText(i.Value),
	}
	if i.Value != nil && i.Value.OfFormerHistory {
		pairs = append(pairs, "history", "the value is from before a failover of the database, so only plain commands see it")
	}
	if i.Durable {
		pairs = append(pairs, "durable", "yes; backup: "+cmp.Or(i.Backup, "none"))
	}
	if i.SideOf != nil {
		pairs = append(pairs, "side key", "a second release keeps its value here while another one has "+i.SideOf.String()+"; it ends with that key's value")
	}
	label := "parts"
	for _, p := range i.Parts {
		pairs = append(pairs, label, fmt.Sprintf("%s: %s (%s)", p.State, p.Source, p.Name))
		label = ""
	}
	label = "copies"
	for _, h := range i.Copies {
		pairs = append(pairs, label, holderText(h))
		label = ""
	}
	if v := i.Value; v != nil && v.Tier != "" {
		pairs = append(pairs, "tier", v.Tier)
	}
	if l := i.Lease; l != nil {
		text := fmt.Sprintf("%d to %s, %s left, %d parked", l.Token, render.Purpose(*l), render.Millis(l.LeftMS), l.Parked)
		if l.Holder != "" {
			text += ", held by " + render.Clients(l.Holder)
		}
		pairs = append(pairs, "lease", text)
	} else {
		pairs = append(pairs, "lease", "none")
	}
	name := "intents"
	for _, in := range i.Intents {
		pairs = append(pairs, name, fmt.Sprintf("%d %s, %s left", in.Token, in.Kind, render.Millis(in.LeftMS))+byWriters(in.Writer))
		name = ""
	}
	if len(i.Intents) == 0 {
		pairs = append(pairs, "intents", "none")
	}
	pairs = append(pairs, "doubts", cmp.Or(render.Tokens(i.Doubts), "none")+byWriters(i.DoubtWriters...), "last void", render.Token(i.LastVoid))
	return render.Facts(w, pairs...)
}

// byWriters returns the end of a line that names writers, or nothing if none is known.
func byWriters(writers ...string) string {
	if cmp.Or(writers...) == "" {
		return ""
	}
	return ", by " + render.Clients(writers...)
}

func holderText(h api.Holder) string {
	switch {
	case h.IdleMS > 0:
		return h.String() + ", idle for " + render.Millis(h.IdleMS)
	case h.Demoted:
		return h.String() + ", often late"
	}
	return h.String()
}

func valueText(v *api.Value) string {
	if v == nil {
		return "none"
	}
	parts := []string{fmt.Sprintf("%d bytes, flags %d, version %d", v.Size, v.Flags, v.Version)}
	if v.CAS != 0 && v.CAS != uint64(v.Version) {
		parts = append(parts, fmt.Sprintf("CAS %d chosen by a client", v.CAS))
	}
	parts = append(parts, "stored "+render.Millis(v.AgeMS)+" ago")
	if v.Fetched {
		parts = append(parts, "last used "+render.Millis(v.IdleMS)+" ago")
	} else {
		parts = append(parts, "never read")
	}
	if v.TTLMS < 0 {
		parts = append(parts, "no TTL")
	} else {
		parts = append(parts, render.Millis(v.TTLMS)+" to live")
	}
	if len(v.Tags) > 0 {
		parts = append(parts, fmt.Sprintf("tags %q", v.Tags))
	}
	if v.Stale {
		parts = append(parts, "STALE: only for readers that accept stale values")
	}
	return strings.Join(parts, ", ")
}
