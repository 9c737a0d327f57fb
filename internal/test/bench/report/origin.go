package report

import (
	"cmp"
	"strings"
)

// origin is what some figures were measured with.
type origin struct{ release, processor string }

// String leaves out what follows a release's number, such as "-dev".
func (o origin) String() string {
	number, _, _ := strings.Cut(strings.TrimPrefix(o.release, "v"), "-")
	return cmp.Or(number, "an unknown release") + " on " + cmp.Or(o.processor, "an unknown processor")
}

// caption returns the line below a table, which names its release and its machine.
func (o origin) caption() string { return "*Leasecache " + o.String() + ".*\n\n" }

func (r *Run) origin() origin {
	processor, _, _ := strings.Cut(r.Machine, ", ")
	return origin{r.Servers[0].Version, processor}
}
