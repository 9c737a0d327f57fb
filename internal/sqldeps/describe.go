package sqldeps

import (
	"fmt"
	"slices"
	"strings"
)

// This file puts a statement's dependencies into words, for `leasectl follow explain`.

// Dependency describes some rows of a table that a statement depends on.
type Dependency struct {
	Rows      string // such as "id = $1"
	Fallbacks []Fallback
}

// Fallback describes what one run of a statement depends on in place of a Dependency.
type Fallback struct {
	When string // the condition, in words
	Rows string // empty for all rows of the table
}

// Dependencies describes the rows of a table that the statement depends on. It returns nothing if the
// statement depends on all of them.
func (s *Statement) Dependencies(t *Table) (all []Dependency) {
	for _, l := range s.lookups {
		if l.table == t && t.Whole == "" {
			all = append(all, Dependency{l.rows(), s.fallbacks(l)})
		}
	}
	return all
}

func (l *lookup) rows() string {
	var values []string
	for _, n := range l.parameters {
		values = append(values, fmt.Sprint("$", n))
	}
	for _, text := range l.constants {
		if l.column.spelling() != integers {
			text = "'" + text + "'"
		}
		values = append(values, text)
	}
	if l.probe.from != nil {
		values = append(values, l.probe.column+" of those rows of "+l.probe.from.table.Name)
	}
	return l.column.Name + " = " + strings.Join(values, " or ")
}

// fallbacks follows the chain of a lookup's substitutes, until one always works or none is left.
func (s *Statement) fallbacks(first *lookup) (all []Fallback) {
	chain := append([]*lookup{first}, first.otherwise...)
	for i, l := range chain {
		conditions := s.failures(l)
		if len(conditions) == 0 {
			break
		}
		var rows, also string
		if i+1 < len(chain) {
			rows = chain[i+1].rows()
		}
		if i > 0 {
			also = "also "
		}
		for _, when := range conditions {
			all = append(all, Fallback{also + when, rows})
		}
	}
	return all
}

// failures lists the conditions under which a lookup has no usable values in one run.
func (s *Statement) failures(own *lookup) (all []string) {
	for l := own; l != nil; l = l.probe.from {
		if from := l.probe.from; from != nil {
			all = append(all, fmt.Sprintf("more than %d rows of %s are joined, or they have more than %d values of %s",
				maxProbed, from.table.Name, maxValues, l.probe.column))
		}
		if len(l.parameters)+len(l.constants) > maxValues {
			all = append(all, fmt.Sprintf("the list for %s has more than %d different values", l.column.Name, maxValues))
		}
		for _, n := range l.parameters {
			if l.optional {
				all = append(all, fmt.Sprintf("$%d is NULL, empty or below 1", n))
			}
			if strings.HasSuffix(s.types[n-1], "[]") {
				all = append(all, fmt.Sprintf("$%d has more than %d values", n, maxValues))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
