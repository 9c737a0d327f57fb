package admin

import (
	"errors"
	"net/http"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

func (s *Server) disk(*http.Request) (any, error) {
	n := s.srv.Snapshot()
	if n.Disk == nil {
		return nil, httpError{http.StatusConflict, server.ErrNoDisk.Error()}
	}
	return diskJSON(&n), nil
}

// diskJSON describes the disk tier for the API. It returns nil without a tier.
func diskJSON(n *server.Snapshot) *api.Disk {
	d := n.Disk
	if d == nil {
		return nil
	}
	out := &api.Disk{
		On: d.On, Faults: int64(d.Faults), LimitBytes: d.Size, UsedBytes: d.Bytes, Rows: d.Rows, MaxRows: d.MaxRows,
		Hits: int64(n.Values.DiskHits), Reads: int64(d.Reads), Timeouts: int64(d.Timeouts),
		Writes: int64(d.Writes), WrittenBytes: int64(d.WrittenBytes),
		NotReused: int64(d.NotReused), Overflows: int64(d.Overflows), Compactions: int64(d.Compactions),
	}
	if d.Fault != nil {
		out.Fault = d.Fault.Error()
	}
	return out
}

func (s *Server) resizeDisk(r *http.Request) (any, error) {
	var req api.DiskRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	if n := req.LimitBytes; n == nil || *n != 0 && (*n < disk.MinSize || *n > disk.MaxSize) {
		return nil, badRequest("limit_bytes must be from %s to %s, or 0 to switch the tier off", bytesize.Format(disk.MinSize), bytesize.Format(disk.MaxSize))
	}
	switch err := s.srv.ResizeDisk(*req.LimitBytes); {
	case errors.Is(err, server.ErrNoDisk):
		return nil, httpError{http.StatusConflict, err.Error()}
	case err != nil:
		return nil, httpError{http.StatusServiceUnavailable, "the disk tier is off: " + err.Error()}
	}
	return api.Done{OK: true}, nil
}
