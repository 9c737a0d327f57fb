package main

import (
	"context"
	"encoding/json"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidisaside"
)

// asideShop is the marketplace on rueidis. Its cache-aside keeps copies in the process, and lets one caller load a key under a lock, which a
// delete removes. While Valkey is down, reads go to the database at once.
type asideShop struct {
	aside           rueidisaside.CacheAsideClient
	valkey          rueidis.Client
	primary, source *pgxpool.Pool
	loads           atomic.Uint64
}

func newAsideShop(config *setup, primary, source *pgxpool.Pool) (shop, error) {
	options := rueidisaside.ClientOption{ClientOption: rueidis.ClientOption{
		InitAddress:       config.Addrs,
		PipelineMultiplex: -1, // one connection to each primary, so that the copies of a key are in one place
		CacheSizeEachConn: config.Scale.CopyBytes / config.Stack.Nodes,
		MaxFlushDelay:     20 * time.Microsecond, // its manual's advice to save CPU time
		DisableRetry:      true,
		Dialer:            net.Dialer{Timeout: 100 * time.Millisecond},
	}}
	aside, err := rueidisaside.NewClient(options)
	// On a busy machine, the first connection can miss the short timeout.
	for end := time.Now().Add(5 * time.Second); err != nil && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
		aside, err = rueidisaside.NewClient(options)
	}
	if err != nil {
		return nil, err
	}
	return &asideShop{aside: aside, valkey: aside.Client(), primary: primary, source: source}, nil
}

func keyOf(kind string, id int) string { return kind + ":" + strconv.Itoa(id) }

func (s *asideShop) read(ctx context.Context, t table, id int) (r row, _ error) {
	text, err := s.aside.Get(ctx, ttl, keyOf(tableNames[t], id), func(ctx context.Context, _ string) (string, error) {
		loaded, err := s.load(ctx, t, id)
		return rueidis.JSON(loaded), err
	})
	if err != nil {
		return s.load(ctx, t, id)
	}
	err = json.Unmarshal([]byte(text), &r)
	return r, err
}

func (s *asideShop) load(ctx context.Context, t table, id int) (row, error) {
	r, err := t.load(ctx, s.source, id)
	if err == nil {
		s.loads.Add(1)
	}
	return r, err
}

func (s *asideShop) write(ctx context.Context, t table, id int, version int32) error {
	if _, err := s.primary.Exec(ctx, writes[t], id, version); err != nil {
		return err
	}
	return s.aside.Del(ctx, keyOf(tableNames[t], id))
}

func (s *asideShop) resume(ctx context.Context, user int) error {
	key := keyOf("session", user)
	err := s.valkey.Do(ctx, s.valkey.B().Getex().Key(key).Ex(ttl).Build()).DecodeJSON(new(session))
	if rueidis.IsRedisNil(err) {
		err = s.valkey.Do(ctx, s.valkey.B().Set().Key(key).Value(rueidis.JSON(newSession(user))).Ex(ttl).Build()).Error()
	}
	return err
}

// addToCart uses a list, which takes one round trip.
func (s *asideShop) addToCart(ctx context.Context, user, product int) (int, error) {
	key := keyOf("cart", user)
	push := s.valkey.B().Rpush().Key(key).Element(strconv.Itoa(product)).Build()
	renew := s.valkey.B().Expire().Key(key).Seconds(int64(ttl.Seconds())).Build()
	items, err := s.valkey.DoMulti(ctx, push, renew)[0].AsInt64()
	return int(items), err
}

func (s *asideShop) fill(ctx context.Context, t table, ids []int) error {
	found, err := t.loadMany(ctx, s.source, ids)
	if err != nil {
		return err
	}
	sets := make(rueidis.Commands, len(found))
	for i, r := range found {
		sets[i] = s.valkey.B().Set().Key(keyOf(tableNames[t], r.ID)).Value(rueidis.JSON(r)).Ex(ttl).Build()
	}
	for _, reply := range s.valkey.DoMulti(ctx, sets...) {
		if err := reply.Error(); err != nil {
			return err
		}
	}
	return nil
}

func (s *asideShop) counts() (loads, copies uint64) { return s.loads.Load(), 0 }

func (s *asideShop) close() { s.aside.Close() }
