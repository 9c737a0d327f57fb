package frameworks

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// TestHooksOfGORM holds the comment of AfterSave: which writes announce their keys, and that the others are refused unless they name them.
func TestHooksOfGORM(t *testing.T) {
	c, fence, db := open(t)
	g := NewGORM(c, fence, openGORM(t, db, false))
	for name, call := range map[string]struct {
		announces bool
		write     func(tx *gorm.DB, id int64) *gorm.DB
	}{
		"Save": {true, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Save(&Product{id, 20}) }},
		"Updates": {true, func(tx *gorm.DB, id int64) *gorm.DB {
			return tx.Model(&Product{ID: id}).Updates(map[string]any{"price": 20})
		}},
		"Delete":            {true, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Delete(&Product{ID: id}) }},
		"Delete of a value": {true, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Delete(Product{ID: id}) }},
		"Delete of a list":  {true, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Delete([]Product{{ID: id - 1}, {ID: id}}) }},

		"a condition": {false, func(tx *gorm.DB, id int64) *gorm.DB {
			return tx.Model(&Product{}).Where("id = ?", id).Update("price", 20)
		}},
		"Delete by id": {false, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Delete(&Product{}, id) }},
		"UpdateColumn": {false, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Model(&Product{ID: id}).UpdateColumn("price", 20) }},
		"Table": {false, func(tx *gorm.DB, id int64) *gorm.DB {
			return tx.Table("product").Where("id = ?", id).Update("price", 20)
		}},
		"Exec": {false, func(tx *gorm.DB, id int64) *gorm.DB { return tx.Exec("UPDATE product SET price = 20 WHERE id = ?", id) }},
		"SkipHooks": {false, func(tx *gorm.DB, id int64) *gorm.DB {
			return tx.Session(&gorm.Session{SkipHooks: true}).Save(&Product{id, 20})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := g.Add(t.Context(), 10) // a neighbour
			require.NoError(t, err)
			id, err := g.Add(t.Context(), 10)
			require.NoError(t, err)
			isOld := func() bool {
				price, _ := g.Price(t.Context(), id) // 0 if it is deleted
				return price == 10
			}
			require.True(t, isOld())
			write := fence.Write(func(ctx context.Context, conn sqlfence.Conn) error { return call.write(on(ctx, g.db, conn), id).Error })
			err = c.Update(t.Context(), nil, write, client.OnlyAnnounced())
			if !call.announces {
				require.ErrorIs(t, err, client.ErrInvalid)
				require.True(t, isOld())
				err = g.prices.Update(t.Context(), id, write)
			}
			require.NoError(t, err)
			require.False(t, isOld())
		})
	}
}

func TestReturningAnnouncesAllRowsOrFails(t *testing.T) {
	all, prices := clause.Returning{}, clause.Returning{Columns: []clause.Column{{Name: "price"}}}
	for name, call := range map[string]struct {
		changes int // of two rows; 0 if it fails
		write   func(tx *gorm.DB) *gorm.DB
	}{
		"an update into a struct": {0, func(tx *gorm.DB) *gorm.DB { return tx.Model(&Product{}).Clauses(all).Update("price", 20) }},
		"an update without ids":   {0, func(tx *gorm.DB) *gorm.DB { return tx.Model(&[]Product{}).Clauses(prices).Update("price", 20) }},
		"an update into a slice":  {2, func(tx *gorm.DB) *gorm.DB { return tx.Model(&[]Product{}).Clauses(all).Update("price", 20) }},
		"an update of one id":     {1, func(tx *gorm.DB) *gorm.DB { return tx.Model(&Product{ID: 1}).Clauses(prices).Update("price", 20) }},
		"a delete into a struct":  {0, func(tx *gorm.DB) *gorm.DB { return tx.Clauses(all).Delete(&Product{}) }},
		"a delete without ids":    {0, func(tx *gorm.DB) *gorm.DB { return tx.Clauses(prices).Delete(&[]Product{}) }},
		"a delete into a slice":   {2, func(tx *gorm.DB) *gorm.DB { return tx.Clauses(all).Delete(&[]Product{}) }},
		"a delete of one id":      {1, func(tx *gorm.DB) *gorm.DB { return tx.Clauses(all).Delete(&Product{ID: 1}) }},
	} {
		t.Run(name, func(t *testing.T) {
			c, fence, db := open(t)
			g := NewGORM(c, fence, openGORM(t, db, false))
			for range 2 {
				id, err := g.Add(t.Context(), 10)
				require.NoError(t, err)
				_, err = g.Price(t.Context(), id)
				require.NoError(t, err)
			}
			err := c.Update(t.Context(), nil, fence.Write(func(ctx context.Context, conn sqlfence.Conn) error {
				return call.write(on(ctx, g.db, conn).Where("price = 10")).Error
			}), client.OnlyAnnounced())
			if call.changes == 0 {
				require.ErrorIs(t, err, errReturning)
			} else {
				require.NoError(t, err)
			}
			var stored []Product
			require.NoError(t, g.db.Find(&stored).Error)
			want, changes := make(map[int64]int64), 2
			for _, p := range stored {
				if want[p.ID] = p.Price; p.Price == 10 {
					changes--
				}
			}
			require.Equal(t, call.changes, changes)
			cached, err := g.prices.GetMany(t.Context(), []int64{1, 2})
			require.NoError(t, err)
			require.Equal(t, want, cached)
		})
	}
}
