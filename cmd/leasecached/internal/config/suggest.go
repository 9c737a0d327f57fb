package config

import "strings"

// didYouMean ends an error about an unknown name with the one that the user probably meant, if any. as
// returns the name of a setting in that place, and "" if it has none there. Letter case and the
// separators of words do not count.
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
			n = min(n, 1) // the first letters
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

// distance is the number of letters to insert, remove, replace or swap with the next one, that make b of a.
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
