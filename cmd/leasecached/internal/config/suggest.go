package config

import "strings"

// didYouMean returns a suffix for an error about an unknown name, which suggests the name that the
// user probably meant, or "". The function as spells a setting as a flag, variable or key, and
// returns "" if it cannot be set that way. Letter case and word separators are ignored.
func didYouMean(name string, as func(*setting) string) string {
	if s := suggest(name, as); s != nil {
		return "; did you mean " + as(s) + "?"
	}
	return ""
}

func suggest(name string, as func(*setting) string) (best *setting) {
	name = plainName(name)
	fewest := len(name)/3 + 1 // a third of the letters may be wrong
	for s := range allSettings {
		if as(s) == "" {
			continue
		}
		known := plainName(s.name)
		n := distance(name, known)
		if len(name) > 2 && strings.HasPrefix(known, name) {
			n = min(n, 1) // the name is an abbreviation
		}
		if n < fewest {
			best, fewest = s, n
		}
	}
	return best
}

func plainName(name string) string {
	return strings.NewReplacer("-", "", "_", "", ".", "", " ", "").Replace(strings.ToLower(name))
}

// distance is the edit distance from a to b: the number of insertions, deletions, replacements and
// swaps of adjacent letters.
func distance(a, b string) int {
	rows := [3][]int{make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)}
	for j := range rows[1] {
		rows[1][j] = j
	}
	for i := range len(a) {
		before, last, row := rows[0], rows[1], rows[2]
		row[0] = i + 1
		for j := range len(b) {
			row[j+1] = min(last[j+1], row[j]) + 1
			if a[i] == b[j] {
				row[j+1] = min(row[j+1], last[j])
			} else {
				row[j+1] = min(row[j+1], last[j]+1)
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		rows = [3][]int{last, row, before}
	}
	return rows[1][len(b)]
}
