package tryout

import (
	"fmt"
	"io"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/load"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
)

// benchResult is the result of leasectl bench, in the form of -o json.
type benchResult struct {
	Requests int64   `json:"requests"`
	Failed   int64   `json:"failed"`
	Seconds  float64 `json:"seconds"`
	Rate     float64 `json:"rate"` // of the requests that succeeded
	Reads    uint64  `json:"reads"`
	Hits     uint64  `json:"hits"`
	Loads    uint64  `json:"loads"`
	P50      float64 `json:"p50_ms"`
	P90      float64 `json:"p90_ms"`
	P99      float64 `json:"p99_ms"`
	P999     float64 `json:"p999_ms"`
	Max      float64 `json:"max_ms"`
	Missed   string  `json:"missed,omitempty"` // why the exit code is 3
}

func (b *benchmark) judge(m *load.Result) *benchResult {
	ms := func(percentile float64) float64 { return float64(m.Latency(percentile).Microseconds()) / 1000 }
	r := &benchResult{
		Requests: m.Requests, Failed: m.Failed, Seconds: m.Took.Seconds(), Rate: float64(m.Requests-m.Failed) / m.Took.Seconds(),
		P50: ms(50), P90: ms(90), P99: ms(99), P999: ms(99.9), Max: ms(100),
	}
	switch {
	case m.Failed > 0:
		r.Missed = "requests failed; the first error: " + render.OneLine(m.FirstError)
	case b.maxP99 > 0 && m.Latency(99) >= b.maxP99:
		r.Missed = fmt.Sprintf("p99 is not below %v", b.maxP99)
	}
	return r
}

func (r *benchResult) text(w io.Writer) error {
	lines := []string{
		"requests", fmt.Sprintf("%d in %.1fs, %d failed", r.Requests, r.Seconds, r.Failed),
		"rate", fmt.Sprintf("%.0f/s", r.Rate),
		"reads", fmt.Sprintf("%d, %.1f %% hits, %d loads", r.Reads, 100*float64(r.Hits)/float64(max(r.Reads, 1)), r.Loads),
		"latency", fmt.Sprintf("p50 %.2f ms, p90 %.2f ms, p99 %.2f ms, p99.9 %.2f ms, max %.2f ms", r.P50, r.P90, r.P99, r.P999, r.Max),
	}
	if r.Missed != "" {
		lines = append(lines, "missed", r.Missed)
	}
	return render.Facts(w, lines...)
}
