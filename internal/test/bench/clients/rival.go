package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/redis/rueidis"
)

// aside is plain cache-aside, with the methods of a typed cache.
type aside[K comparable, V any] struct {
	rueidis.Client
	kind string
	text func(id K) string
	load func(id K) V
}

func (a aside[K, V]) key(id K) string { return a.kind + ":" + a.text(id) }

func (a aside[K, V]) keys(ids []K) []string {
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = a.key(id)
	}
	return keys
}

func (a aside[K, V]) fill(key string, value V) (rueidis.Completed, error) {
	data, err := json.Marshal(value)
	return a.B().Set().Key(key).Value(rueidis.BinaryString(data)).Ex(time.Hour).Build(), err
}

func (a aside[K, V]) Get(ctx context.Context, id K) (value V, _ error) {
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

func (a aside[K, V]) GetMany(ctx context.Context, ids []K) (map[K]V, error) {
	keys := a.keys(ids)
	replies, err := a.Do(ctx, a.B().Mget().Key(keys...).Build()).ToArray()
	if err != nil {
		return nil, err
	}
	found := make(map[K]V, len(ids))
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

func (a aside[K, V]) Invalidate(ctx context.Context, ids ...K) error {
	return a.Do(ctx, a.B().Del().Key(a.keys(ids)...).Build()).Error()
}
