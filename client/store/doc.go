// Package store keeps values that are no copies of rows in a Leasecache cluster: carts, sessions, counters and locks.
//
//	type Cart struct {
//		Items []int64
//		Rest  jsontext.Value `json:",embed"` // keeps the fields of other releases
//	}
//
//	carts := store.New[int64, Cart](c, "cart", time.Hour)
//	cart, err := carts.Change(ctx, 7, func(cart *Cart) error {
//		cart.Items = append(cart.Items, 42)
//		return nil
//	})
//
// [Store] has values of any type, [Counter] has numbers, and [Lock] lets one caller at a time do something. They use
// the connections, namespace and login of their client, and the ids, tenants and codecs of package cache. Each needs a
// name that no cache has.
//
// Nobody can load these values again, so nothing fails in silence. A call goes on while other nodes take over from a
// lost one, for at most client.Options.RetryFor, and then fails with client.ErrUnavailable. It never reports an outage
// as ErrNotFound, and never applies a change twice. If the reply to a change is lost, the error is ErrOutcomeUnknown.
//
// Declare the name of each store and lock durable, as in `leasectl durable add shop:cart:`. Its values are then on the disks of
// two nodes, and survive a power failure. Otherwise it refuses to write, unless the program calls MayLose. Counters need no
// declaration, and neither does a cache of package clienttest or a node with --ephemeral. docs/client/store.md
// has the details.
//
// A loader of package cache that uses this package returns a value that is not cached.
package store
