package main

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/redis/rueidis"
)

// aside is plain cache-aside, with the methods of a typed cache.
type aside[V any] struct {
	rueidis.Client
	kind string
	load func(id int64) V
}

func (a aside[V]) key(id int64) string { return a.kind + ":" + strconv.FormatInt(id, 10) }

func (a aside[V]) keys(ids []int64) []string {
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = a.key(id)
	}
	return keys
}

func (a aside[V]) fill(key string, value V) (rueidis.Completed, error) {
	data, err := json.Marshal(value)
	return a.B().Set().Key(key).Value(rueidis.BinaryString(data)).Ex(time.Hour).Build(), err
}

func (a aside[V]) Get(ctx context.Context, id int64) (value V, _ error) {
	key := a.key(id)
	if err := a.Do(ctx, a.B().Get().Key(key).Build()).DecodeJSON(&value); !rueidis.IsRedisNil(err) {
		return value, err
	}
	value = a.load(id)
	fill, err := a.fill(key, value)
	if err != nil {
		return value, err
	}
	return value, a.Do(ctx, fill).Error()
}

func (a aside[V]) GetMany(ctx context.Context, ids []int64) (map[int64]V, error) {
	keys := a.keys(ids)
	replies, err := a.Do(ctx, a.B().Mget().Key(keys...).Build()).ToArray()
	if err != nil {
		return nil, err
	}
	found := make(map[int64]V, len(ids))
	var fills rueidis.Commands
	for i := range replies {
		var value V
		if replies[i].IsNil() {
			var fill rueidis.Completed
			value = a.load(ids[i])
			fill, err = a.fill(keys[i], value)
			fills = append(fills, fill)
		} else {
			err = replies[i].DecodeJSON(&value)
		}
		if err != nil {
			return nil, err
		}
		found[ids[i]] = value
	}
	for _, reply := range a.DoMulti(ctx, fills...) {
		if err := reply.Error(); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (a aside[V]) Invalidate(ctx context.Context, ids ...int64) error {
	return a.Do(ctx, a.B().Del().Key(a.keys(ids)...).Build()).Error()
}
