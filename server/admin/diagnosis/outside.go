package diagnosis

import (
	"cmp"
	"strings"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Outside is what leasectl can see and no node can.
type Outside struct {
	NoReply error         // why there is no overview
	Clock   time.Duration // how far the requested node's clock is ahead of leasectl's

	Program string // how a shell calls leasectl; empty: by its name
	Server  string // the flag --server, if leasectl was given one; see [Flag]
	Login   string // likewise its flags for TLS and the token

	Database     string // its name, if its fence was checked
	DatabaseFlag string // the flags of leasectl that select it; a DSN is a placeholder, as it may have a password
	Fence        FenceState
	FenceError   error
	Unfenced     bool // a result: the database has no fence, and needs none for its follower

	LaterClusters []string // were installed in the database after this cluster, and are not retired
	OtherDatabase bool     // the cluster caches another database

	Harms      []api.Harm // that following does to the database
	HarmsError error
}

// FenceState is the state of the fence's table.
type FenceState int

// States of the fence.
const (
	FenceOK FenceState = iota
	FenceUnreadable
	FenceAbsent  // the table
	FenceMissing // rows of this cluster
	FenceForbids // this cluster is retired, or an earlier one is not
)

// ExamineOutside adds findings to an overview that has been examined, and completes the commands of all.
func ExamineOutside(o *api.Overview, out *Outside) {
	if out.NoReply != nil {
		add(o, "admin-port", findings{{
			Severity: api.Critical,
			Problem:  "The cluster cannot be examined",
			Detail:   out.NoReply.Error() + ".",
			Cure:     "If this node is down or hangs, ask another one.",
			Command:  "leasectl --server HOST:ADMINPORT doctor",
		}})
	}
	if !found(o, "clock") {
		add(o, "clock", wrongClock(o.Node, "this machine", out.Clock.Milliseconds()))
	}
	add(o, "database", foundHarms(o, out))
	out.Unfenced = out.Fence == FenceAbsent && hasFollower(o)
	if !out.Unfenced {
		add(o, "fence", fenceTable(out))
	}
	add(o, "fence", sharing(out))
	out.CompleteFindings(o)
}

// CompleteFindings makes their commands reach the examined cluster.
func (out *Outside) CompleteFindings(o *api.Overview) {
	for i := range o.Findings {
		f := &o.Findings[i]
		f.Cure, f.Command = out.completeQuoted(f.Cure), out.complete(f.Command)
	}
}

// Notes is the function [Notes], with commands that reach the examined cluster.
func (out *Outside) Notes(o *api.Overview) []string {
	notes := Notes(o)
	for i, note := range notes {
		notes[i] = out.completeQuoted(note)
	}
	return notes
}

// Leasectl returns the beginning of a command for the examined cluster.
func (out *Outside) Leasectl() string { return out.program() + out.Server + out.Login }

func (out *Outside) program() string { return quote(cmp.Or(out.Program, "leasectl")) }

// Trace returns the command that shows the events of a key.
func (out *Outside) Trace(key api.Name) string { return out.complete(onKey("trace", key)) }

// completeQuoted completes the commands that a text has in backquotes.
func (out *Outside) completeQuoted(text string) string {
	parts := strings.Split(text, "`")
	for i := 1; i < len(parts); i += 2 {
		parts[i] = out.complete(parts[i])
	}
	return strings.Join(parts, "`")
}

// Flag returns a flag and its value for a shell, after a space.
func Flag(name, value string) string { return " --" + name + " " + quote(value) }

// complete makes a command of leasectl reach the examined cluster. Without the flags it would go to the default address,
// where another cluster may have a node of the same name.
func (out *Outside) complete(command string) string {
	rest, ok := strings.CutPrefix(command, "leasectl ")
	switch {
	case !ok:
		return command
	case strings.HasPrefix(rest, "ca "), strings.HasPrefix(rest, "recover "): // these need no server
		return out.program() + " " + rest
	case rest == "forget": // only the name of the command
		return command
	case strings.HasPrefix(rest, "--server "):
		return out.program() + out.Login + " " + rest
	case command == fenceAll:
		rest = strings.TrimSuffix(rest, anyDatabase) + cmp.Or(out.DatabaseFlag, anyDatabase)
	}
	return out.Leasectl() + " " + rest
}

func fenceTable(out *Outside) findings {
	f := api.Finding{Severity: api.Critical}
	switch out.Fence {
	case FenceOK:
		return nil
	case FenceUnreadable:
		f.Problem = "The fence in " + out.Database + " cannot be checked"
		f.Cure = "Check that the database runs and is the primary, and that the user may read leasecache_fence."
		f.Command = "leasectl doctor " + out.DatabaseFlag
	case FenceAbsent, FenceMissing:
		f.Problem = "The fence of this cluster is missing in " + out.Database + ": updates fail"
		f.Cure = "Install the fence. That does not change any existing row."
		f.Command = "leasectl fence install " + out.DatabaseFlag
	case FenceForbids:
		f.Problem = "The fence in " + out.Database + " does not allow clients to fill the cache"
		f.Cure = "If an earlier cluster is gone for good, retire it. If this cluster is the retired one, restart it with empty data directories."
		f.Command = "leasectl fence install --retire OLD-ID " + out.DatabaseFlag
	}
	f.Detail = strings.NewReplacer("sqlfence: installed: ", "", "sqlfence: ", "").Replace(out.FenceError.Error()) + "."
	return findings{f}
}

// sharing finds two databases on one cluster, and two clusters on one database.
func sharing(out *Outside) (list findings) {
	if out.OtherDatabase {
		list = append(list, api.Finding{
			Severity: api.Critical,
			Problem:  "The cluster caches another database, so nothing is cached for " + out.Database,
			Detail:   "A client of another database, or of a restored copy, has used the cluster first. Clients of this one bypass the cache.",
			Cure: "Give each database its own cluster. When the other clients are gone, " +
				"or if this database has replaced theirs, flush. " +
				"That also ends the sessions and locks that are not durable.",
			Command: "leasectl flush",
		})
	}
	if later := strings.Join(out.LaterClusters, ","); later != "" {
		list = append(list, api.Finding{
			Problem: "Another cluster was installed in " + out.Database + " after this one",
			Detail:  "Writes through " + later + " do not invalidate the values of this cluster, which may be old.",
			Cure:    "Keep one cluster for the database. If that is this one, retire the other, which also flushes this one.",
			Command: "leasectl fence install --retire " + quote(later) + " " + out.DatabaseFlag,
		})
	}
	return list
}
