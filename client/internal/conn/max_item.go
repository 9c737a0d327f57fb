package conn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// MaxItem returns --max-item-size of the server process at the other end of a connection. It asks once for each connection. After an
// error, nothing was sent on that one.
func (f *Factory) MaxItem(ctx context.Context, on *Conn) (int, error) {
	if limit := on.maxItem.Load(); limit != 0 {
		return int(limit), nil
	}
	select {
	case on.askingMaxItem <- struct{}{}:
		defer func() { <-on.askingMaxItem }()
	case <-ctx.Done():
		return 0, f.NewError(on.Addr, false, ctx.Err())
	}
	if on.maxItem.Load() == 0 {
		limit, err := f.askMaxItem(ctx, on.Addr)
		if err != nil {
			return 0, f.NewError(on.Addr, false, errors.Join(ctx.Err(), fmt.Errorf("cannot learn --max-item-size: %v", err)))
		}
		on.maxItem.Store(limit)
	}
	return int(on.maxItem.Load()), nil
}

// askMaxItem asks a node for the size of the largest value that it accepts. It needs a connection of its own, because the reply to
// stats has no opaque.
func (f *Factory) askMaxItem(ctx context.Context, addr string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*f.DialTimeout)
	defer cancel()
	nc, err := f.Dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	if err := f.logIn(ctx, nc); err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })()
	if _, err := io.WriteString(nc, "stats settings\r\n"); err != nil {
		return 0, err
	}
	var limit int64
	lines := bufio.NewScanner(nc)
	for lines.Scan() && strings.HasPrefix(lines.Text(), "STAT ") {
		if value, found := strings.CutPrefix(lines.Text(), "STAT item_size_max "); found {
			limit, err = strconv.ParseInt(value, 10, 64)
		}
	}
	if limit <= 0 {
		return 0, errors.Join(err, lines.Err(), fmt.Errorf("stats settings ends with %q", lines.Text()))
	}
	return limit, nil
}
