package packed

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"
	"sync"
)

// maxInflated limits the memory for a value from the cache, however well it is compressed.
const maxInflated = 64 << 20

var deflaters = sync.Pool{New: func() any {
	w, err := flate.NewWriter(nil, flate.BestSpeed)
	if err != nil {
		panic(err) // only for an unknown level
	}
	return w
}}

// deflate compresses data, or returns it unchanged if inflate would not accept the result.
func deflate(data []byte) []byte {
	if len(data) > maxInflated {
		return data
	}
	var out bytes.Buffer
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(&out)
	_, err := w.Write(data)
	if errors.Join(err, w.Close()) != nil { // a buffer returns no errors
		return data
	}
	return out.Bytes()
}

var inflaters = sync.Pool{New: func() any { return flate.NewReader(nil) }}

func inflate(data []byte) ([]byte, error) {
	r := inflaters.Get().(io.ReadCloser)
	defer inflaters.Put(r)
	if err := r.(flate.Resetter).Reset(bytes.NewReader(data), nil); err != nil {
		return nil, err
	}
	out, err := io.ReadAll(io.LimitReader(r, maxInflated+1))
	if err == nil && len(out) > maxInflated {
		err = errors.New("a compressed value is too large")
	}
	return out, err
}
