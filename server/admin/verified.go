package admin

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasecache/leasecache/server/admin/api"
)

// countVerified keeps the metrics of leasectl verify, which does not live long enough to be scraped.
func (s *Server) countVerified(mux *http.ServeMux) {
	values := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leasecache_verify_values_total", Help: "Values that leasectl verify has reported to this node, by result: same, different or skipped.",
	}, []string{"result"})
	same, different, skipped := values.WithLabelValues("same"), values.WithLabelValues("different"), values.WithLabelValues("skipped")
	finished := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "leasecache_verify_finished_timestamp_seconds", Help: "When leasectl verify last finished a scan through this node; 0 before the first.",
	})
	s.metrics.MustRegister(values, finished)
	mux.HandleFunc("POST "+api.PathVerified, s.json(func(r *http.Request) (any, error) {
		var v api.Verified
		if err := decodeBody(r, &v); err != nil {
			return nil, err
		}
		same.Add(float64(v.Same))
		different.Add(float64(v.Different))
		skipped.Add(float64(v.Skipped))
		if v.Finished {
			finished.SetToCurrentTime()
		}
		return api.Done{OK: true}, nil
	}))
}
