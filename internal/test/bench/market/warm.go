package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// share is one instance's part of all rows.
type share struct{ Part, Of int }

func (s share) ids(rows int) (ids []int) {
	for id := rows*s.Part/s.Of + 1; id <= rows*(s.Part+1)/s.Of; id++ {
		ids = append(ids, id)
	}
	return ids
}

// fill puts rows and sessions into the servers. It first writes enough rows to reach nearly every shard.
func (t *traffic) fill(ctx context.Context, part share) error {
	const writes = 4000
	err := errors.Join(
		forEach(part.ids(writes), func(id int) error { return t.write(ctx, products, id) }),
		forEach(part.ids(t.Users), func(user int) error { return t.shop.resume(ctx, user) }))
	if err != nil {
		return err
	}
	for i, rows := range [tables]int{t.Products, t.Products, t.Users} {
		for batch := range slices.Chunk(part.ids(rows), 1000) {
			if err := t.shop.fill(ctx, table(i), batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// warm reads each popular row twice.
func (t *traffic) warm(ctx context.Context) (err error) {
	popular := productOfTheDay + t.Products/100
	for i, rows := range [tables]int{popular, popular, t.Users} {
		ids := slices.Repeat(share{0, 1}.ids(rows), 2)
		err = errors.Join(err, forEach(ids, func(id int) error {
			limited, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			_, err := t.read(limited, table(i), id)
			if err != nil { // after a burst, rueidis can wait for the lock of a load that has timed out
				err = t.shop.fill(ctx, table(i), []int{id})
			}
			return err
		}))
	}
	return err
}

func forEach(ids []int, step func(id int) error) error {
	errs := make([]error, callers)
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			for i := caller; i < len(ids) && errs[caller] == nil; i += callers {
				errs[caller] = step(ids[i])
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}
