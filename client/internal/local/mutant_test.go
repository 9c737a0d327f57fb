package local

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/shard"
)

// The mutants of results in memory.
func _(m *Memory, k *Kept, l *nodeList, v *listView, h *deps.Hit, decoded Decoded, began, expires time.Time, hash, version uint64, since Mark) {
	mutant.New("Q29: a result takes its mark after its reads").In((*Memory).Keep).
		Replace(&Kept{Decoded: decoded, Version: version, key: h.Key, since: since, expires: expires}, &Kept{Decoded: decoded, Version: version, key: h.Key, since: m.Mark(), expires: expires}).
		Args("-test.run=Q29_")
	mutant.New("Q29: a list covers any shard").In((*changeLists).listOf).Always(v.served.Has(uint32(shard.OfHash(hash, v.served.Count())))).Args("-test.run=Q29_")
	mutant.New("Q29: any list confirms a hit").In((*listView).confirms).Always(v.sent.After(began)).Args("-test.run=Q29_")
	mutant.New("Q29: a hit needs no announcement").In((*Memory).Find).Always(m.checker.HoldsAnnouncement(began, k.announcement)).Args("-test.run=Q29_")
	mutant.New("Q29: a result outlives a restart of its list").In((*Memory).hasChanged).Never(l.view.Load().restarted > k.since).Args("-test.run=Q29_")
	mutant.New("Q29: a result never expires").In((*Memory).Find).Always(began.Before(k.expires)).Args("-test.run=Q29_")
}
