package sqldeps

import "slices"

// A nested loop checks a join's condition at its inner scan. If only that scan has a lookup, the outer table would count as a whole, although
// the opposite order would narrow it. So the outer scan gets the condition too. That is right for these reasons:
//
//   - Each row that the join returns needs one row of each required scan, and these rows together meet all conditions of those scans.
//   - Only nested loops lie between the join and those scans. They treat each row by itself, unlike a LIMIT, an aggregate or a window.
//   - So an outer row without a partner has no effect, and a row with a partner has the value of a row that the partner's lookup covers.
//   - A scan gets a lookup only from a scan that already has one, so no two scans vouch for each other.
//
// A left or anti join returns its outer rows without a partner too. So its condition is not reversed, and its inner side is not required.

// reverseJoin lets the equalities of an inner join also narrow the scan on their other side. The scans of n must have their
// equalities, and filter has those of n itself.
func (r *planReader) reverseJoin(n *node, filter []equality) {
	if !needsBothSides(n) {
		return
	}
	required, conditions := r.requiredScans(n), slices.Clone(filter)
	for _, s := range required {
		conditions = append(conditions, s.equalities...)
	}
	for _, e := range conditions {
		if len(e.fields) == 1 && slices.Contains(required, e.scan) && slices.Contains(required, e.fields[0].scan) {
			e.scan.reversed = append(e.scan.reversed, e)
		}
	}
}

func needsBothSides(n *node) bool {
	return n.Type == "Nested Loop" && (n.JoinType == "Inner" || n.JoinType == "Semi")
}

// requiredScans returns the scans that contribute a row to each row of a node.
func (r *planReader) requiredScans(n *node) (all []*scan) {
	if n.Relation != "" {
		return []*scan{r.byAlias[n.Alias]}
	}
	for _, child := range n.Plans {
		if child.Role == "Outer" && n.Type == "Nested Loop" || child.Role == "Inner" && needsBothSides(n) {
			all = append(all, r.requiredScans(child)...)
		}
	}
	return all
}
