package sqldeps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// NewestTested is the last major version of PostgreSQL that has passed the tests of the follower, and the differential tests of
// package sqlcache. The text of a plan is no stable interface.
const NewestTested = 19

// plan has the scans of one way to run a statement with any arguments. The statement's result depends only on the rows that these return.
type plan struct {
	scans     []*scan
	joins     []equality // those that no scan checks itself
	types     []string   // of the parameters
	hasOthers bool       // it also scans relations that the statement does not name, as those of a function that the planner has written out
}

// scan reads one table or partition.
type scan struct {
	*relation
	equalities   []equality   // that each of its rows meets, or else does not count
	alternatives [][]equality // each of its rows meets all equalities of one of them
	reversed     []equality   // like equalities, but the plan checks them at a later scan; see reverseJoin
	optional     []equality   // those that hold if their argument is given; see assumeGiven
	index        index        // the zero value if it uses none
	merged       bool         // its rows are merged with others, which then go by its name
	ignoresCase  bool         // it compares a column of text, and changes the case of one side
	renamed      string       // why the plan may print its columns under other names, and the fix; empty if it does not
}

// index is the one that a scan uses.
type index struct {
	name      string
	keys      []equality // that the scan looks up in it
	first     string     // its first column
	predicate string     // in SQL, if it is partial. The plan omits the conditions that it implies
}

// indexesQuery leaves out the partial indexes whose predicate the role may not repeat.
const indexesQuery = `
SELECT indrelid::int8, (SELECT relname::text FROM pg_class WHERE oid = indexrelid),
	coalesce((SELECT attname::text FROM pg_attribute WHERE attrelid = indrelid AND attnum = indkey[0]), ''), coalesce(pg_get_expr(indpred, indrelid), '')
FROM pg_index WHERE indrelid = ANY ($1::text::oid[]) AND (indpred IS NULL OR has_table_privilege(indrelid, 'SELECT'))`

// readIndexes completes those of the scans that a probe may repeat.
func (p *plan) readIndexes(ctx context.Context, tx Session) error {
	var oids []uint32
	for _, s := range p.scans {
		if !s.merged && s.index.name != "" && len(p.scans) > 1 {
			oids = append(oids, s.oid)
		}
	}
	if len(oids) == 0 {
		return nil
	}
	var oid uint32
	var name, first, predicate string
	return tx.Query(ctx, indexesQuery, []any{arrayOfOIDs(oids)}, []any{&oid, &name, &first, &predicate}, func() {
		for _, s := range p.scans {
			if s.oid == oid && s.index.name == name {
				s.index.first, s.index.predicate = first, predicate
			}
		}
	})
}

// noPlan says why a statement that is valid has no plan that can be read.
type noPlan string

func (why noPlan) Error() string { return string(why) }

const notUnderstood = noPlan("its plan is not understood")

// planSettings make a plan that holds for all arguments, shows each partition, and does each join as a lookup with the other side's column.
var planSettings = strings.Fields(`plan_cache_mode=force_generic_plan enable_partition_pruning=off constraint_exclusion=off
	max_parallel_workers_per_gather=0
	enable_hashjoin=off enable_mergejoin=off enable_seqscan=off enable_bitmapscan=off enable_material=off enable_memoize=off
	random_page_cost=0 seq_page_cost=0 cpu_operator_cost=0 cpu_index_tuple_cost=1`)

// shift moves the statement's parameters out of the way. Before version 17, a plan prints the results of its subqueries as $0, $1 and so on too.
const shift = 1000

// passingErrors are the classes of SQLSTATE that say nothing of a statement: connections, conflicts, resources, locks and cancellations.
var passingErrors = []string{"08", "40", "53", "55", "57", "58"}

// explain returns a plan in JSON. It keeps the locks on the partitions, so that no index of these goes before the transaction ends.
func explain(ctx context.Context, tx Session, text string, prep *prepared) (plan string, _ error) {
	const name = preparedName
	var set, reset string
	if !prep.standardStrings { // literals must print in one way
		set, reset = "SET LOCAL standard_conforming_strings = on; ", "SET LOCAL standard_conforming_strings = off; "
	}
	for _, setting := range planSettings {
		variable, _, _ := strings.Cut(setting, "=")
		set, reset = set+"SET LOCAL "+setting+"; ", reset+"SET LOCAL "+variable+" = DEFAULT; "
	}
	parameters := len(prep.types)
	padding := 100 - parameters%100 // so that EXPLAIN has few different texts
	types := "(int" + strings.Repeat(", int", shift-1) + strings.Repeat(", unknown", parameters) + strings.Repeat(", int", padding) + ")"
	nulls := "(NULL" + strings.Repeat(", NULL", shift+parameters+padding-1) + ")"
	if err := tx.Exec(ctx, "PREPARE "+name+types+" AS "+renumber(text, shift)); err != nil {
		return "", err
	}
	if err := tx.Exec(ctx, "SAVEPOINT planning; "+set); err != nil {
		return "", err
	}
	err := tx.Query(ctx, "EXPLAIN (VERBOSE, COSTS OFF, FORMAT JSON) EXECUTE "+name+nulls, nil, []any{&plan}, nil)
	if state := State(err); len(state) > 2 {
		if !slices.Contains(passingErrors, state[:2]) {
			err = noPlan("the server cannot plan it without arguments (SQLSTATE " + state + ")")
		}
		return "", cmp.Or(tx.Exec(ctx, "ROLLBACK TO planning; DEALLOCATE "+name), err)
	} else if err != nil {
		return "", err
	}
	return plan, tx.Exec(ctx, reset+"DEALLOCATE "+name)
}

// planningLock is the key of an advisory lock: "leasecac" in ASCII.
const planningLock = 0x6c65617365636163

// reserveLocks keeps a plan from filling the server's table of locks, which would make other programs fail. The plan locks every partition and
// index, while the statement itself may need only a few. So all clients of a database make their large plans in turn.
func reserveLocks(ctx context.Context, tx Session, prep *prepared, relations []*relation) error {
	locks := len(relations)
	for _, r := range relations {
		locks += r.indexes
	}
	switch {
	case locks <= prep.ownLocks:
		return nil
	case locks > prep.allLocks*2/3:
		return noPlan(fmt.Sprintf("its plan would lock %d partitions and indexes, so raise max_locks_per_transaction", locks))
	}
	if err := tx.Exec(ctx, fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", int64(planningLock))); err != nil {
		return err
	}
	var taken int // also in other databases, which that lock does not reach
	err := tx.Query(ctx, "SELECT count(*) FROM pg_lock_status() WHERE NOT fastpath", nil, []any{&taken}, nil)
	if err == nil && taken+locks > prep.allLocks {
		err = errors.New("the server's table of locks has no room for the statement's plan at present")
	}
	return err
}

// renumber adds to the number of each parameter. The text is one that tokenize accepts.
func renumber(text string, by int) string {
	var out strings.Builder
	for text != "" {
		t, length, _ := nextToken(text)
		if n, err := strconv.Atoi(text[1:length]); t.kind == parameter && err == nil {
			fmt.Fprint(&out, "$", n+by)
		} else {
			out.WriteString(text[:length])
		}
		text = text[length:]
	}
	return out.String()
}

// node is one of a plan, as EXPLAIN prints it.
type node struct {
	Type          string `json:"Node Type"`
	Relation      string `json:"Relation Name"`
	Schema, Alias string
	Index         string `json:"Index Name"`
	IndexCond     string `json:"Index Cond"`
	RecheckCond   string `json:"Recheck Cond"`
	Filter        string
	JoinFilter    string `json:"Join Filter"`
	JoinType      string `json:"Join Type"`
	Role          string `json:"Parent Relationship"`
	Plans         []*node
}

var (
	scanNodes  = []string{"Seq Scan", "Index Scan", "Index Only Scan", "Bitmap Heap Scan"}
	mergeNodes = []string{"Append", "Merge Append", "Recursive Union", "SetOp"}
)

// readPlan lets the database plan a statement, and reads from the plan which rows it selects. It may fail with a noPlan. The planner
// runs some of the statement's calls.
func readPlan(ctx context.Context, tx Session, text string, prep *prepared, relations []*relation, used *words, m *meaning) (*plan, error) {
	if prep.version > NewestTested {
		return nil, noPlan(fmt.Sprintf("this release of Leasecache does not know the plans of PostgreSQL %d", prep.version))
	}
	if len(prep.types) > shift {
		return nil, noPlan("it has too many parameters")
	}
	if _, err := tokenize(text); err != nil {
		return nil, noPlan(err.Error())
	}
	if err := reserveLocks(ctx, tx, prep, relations); err != nil {
		return nil, err
	}
	printed, err := explain(ctx, tx, text, prep)
	if err != nil {
		return nil, err
	}
	var top []struct{ Plan *node }
	if json.Unmarshal([]byte(printed), &top) != nil || len(top) != 1 || top[0].Plan == nil {
		return nil, notUnderstood
	}
	var oids []uint32
	for _, r := range relations {
		oids = append(oids, r.oid)
	}
	columns, err := ReadColumns(ctx, tx, oids)
	if err != nil {
		return nil, err
	}
	for _, r := range relations {
		r.columns = columns[r.oid]
	}
	r := planReader{plan: plan{types: prep.types}, relations: relations, calls: used.Calls, hidesCasts: m.hidesCasts, byAlias: make(map[string]*scan)}
	if !r.findScans(top[0].Plan, false) {
		return nil, notUnderstood
	}
	r.findEqualities(top[0].Plan)
	if err := r.readEstimates(ctx, tx); err != nil {
		return nil, err
	}
	return &r.plan, r.readIndexes(ctx, tx)
}

type planReader struct {
	plan
	relations  []*relation
	calls      []string
	hidesCasts bool
	byAlias    map[string]*scan
	nodes      int
}

// findScans collects the scans of a plan. It returns false for a plan that may read rows in another way, or that is so large that its
// own parameters may reach shift.
func (r *planReader) findScans(n *node, merged bool) bool {
	r.nodes++
	if r.nodes > shift || n.Type == "Custom Scan" || n.Type == "Foreign Scan" {
		return false
	}
	if n.Relation != "" {
		i := slices.IndexFunc(r.relations, func(r *relation) bool { return r.schema == n.Schema && r.name == n.Relation })
		if r.byAlias[n.Alias] != nil || !slices.Contains(scanNodes, n.Type) {
			return false
		}
		s := &scan{relation: new(relation), merged: merged}
		if i >= 0 {
			s.relation = r.relations[i]
		} else {
			r.hasOthers = true
		}
		switch {
		case r.renamesColumns(n.Alias):
			s.renamed = "give it an alias without a list of columns, and without the name of a function"
		case s.related && slices.ContainsFunc(r.relations, func(r *relation) bool { return r.kind == "v" }):
			// The plan has the names that the columns had when the view was made.
			s.renamed = "it has partitions or children, so read it in a statement without views"
		}
		r.scans, r.byAlias[n.Alias] = append(r.scans, s), s
	}
	merges := slices.Contains(mergeNodes, n.Type)
	return !slices.ContainsFunc(n.Plans, func(child *node) bool { return !r.findScans(child, merged || merges) })
}

// aliasSuffix is what the server adds to make an alias unique.
var aliasSuffix = regexp.MustCompile(`(_[0-9]+)+$`)

// renamesColumns looks for FROM product p(a, b), which reads like a call of p. The plan has only the new names, and these may be other columns'.
func (r *planReader) renamesColumns(alias string) bool {
	const mayBeCut = 40 // bytes; the server shortens long names
	alias = strings.ToLower(aliasSuffix.ReplaceAllString(alias, ""))
	return slices.ContainsFunc(r.calls, func(call string) bool {
		call = strings.ToLower(aliasSuffix.ReplaceAllString(call, ""))
		return call == alias || len(alias) >= mayBeCut && strings.HasPrefix(call, alias[:mayBeCut])
	})
}

// filteredSides has for each type of join the sides whose rows count only if they pass its filter.
var filteredSides = map[string][]string{"Inner": {"Inner", "Outer"}, "Semi": {"Inner", "Outer"}, "Left": {"Inner"}, "Anti": {"Inner"}}

func (r *planReader) findEqualities(n *node) {
	if s := r.byAlias[n.Alias]; n.Relation != "" {
		s.equalities = slices.Concat(r.equalities(n.IndexCond), r.equalities(n.RecheckCond), r.equalities(n.Filter))
		s.optional, s.index = r.optionalEqualities(n.Filter), index{name: n.Index, keys: r.equalities(n.IndexCond)}
		s.alternatives = [][]equality{nil}
		for _, condition := range []string{n.IndexCond, n.RecheckCond, n.Filter} {
			tokens, _ := tokenize(condition) // none after an error
			s.alternatives = bothOf(s.alternatives, r.alternatives(tokens))
			s.ignoresCase = s.ignoresCase || slices.ContainsFunc(split(tokens, "and"), s.comparesWithoutCase)
		}
	}
	joining := r.equalities(n.JoinFilter)
	r.joins = append(r.joins, joining...)
	for _, child := range n.Plans {
		r.findEqualities(child)
		if s := r.byAlias[child.Alias]; child.Relation != "" && slices.Contains(filteredSides[n.JoinType], child.Role) {
			s.equalities, s.alternatives = append(s.equalities, joining...), bothOf(s.alternatives, [][]equality{joining})
		}
	}
	r.reverseJoin(n, joining)
}
