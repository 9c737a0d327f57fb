package lease

import "errors"

var errTooLarge = errors.New("too large")

// mapStore is a Store that evicts nothing by itself, so that a test decides when a value is
// lost.
type mapStore struct {
	items  map[string]*Item
	refuse bool // the next Put fails
}

func newMapStore() *mapStore { return &mapStore{items: make(map[string]*Item)} }

func (s *mapStore) Get(hash uint64, key []byte, now int64) (Item, bool) {
	it, ok := s.Peek(hash, key, now)
	if ok {
		it.Accessed, it.Fetched = now, true
		*s.items[string(key)] = it
	}
	return it, ok
}

func (s *mapStore) Peek(_ uint64, key []byte, now int64) (Item, bool) {
	it := s.items[string(key)]
	if it == nil || (it.Expires != 0 && it.Expires <= now) {
		return Item{}, false
	}
	return *it, true
}

// Put reuses the memory of a former item, so that benchmarks measure only the allocations of
// the Table.
func (s *mapStore) Put(_ uint64, key []byte, it Item) error {
	if s.refuse {
		s.refuse = false
		delete(s.items, string(key))
		return errTooLarge
	}
	old := s.items[string(key)]
	if old == nil {
		old = new(Item)
		s.items[string(key)] = old
	}
	it.Tags = append(old.Tags[:0], it.Tags...)
	it.Value = append(old.Value[:0], it.Value...)
	*old = it
	return nil
}

func (s *mapStore) Update(_ uint64, key []byte, it Item) bool {
	old := s.items[string(key)]
	if old == nil {
		return false
	}
	it.LastBump, it.Tags, it.Value = old.LastBump, old.Tags, old.Value
	*old = it
	return true
}

func (s *mapStore) Delete(_ uint64, key []byte) bool {
	_, ok := s.items[string(key)]
	delete(s.items, string(key))
	return ok
}

// bumpTag bumps a tag as an owner does, which sweeps its stores in small steps, and returns a token.
func bumpTag(t *Table, s *mapStore, tag []byte) Token {
	if t.tags.SweepDue() == 1 {
		for key, it := range s.items {
			if t.tags.Void(it) {
				delete(s.items, key)
			}
		}
	}
	t.tags.Bump(tag)
	return t.tokens.Next()
}

// beginTag opens an intent on a tag as an owner does. The tag is bumped even if the intent is rejected, as other shards
// may have room for it.
func beginTag(t *Table, s *mapStore, now int64, tag, nonce string, length int64) (Token, int64, error) {
	token, left, err := t.BeginTag(now, tag, nonce, length, "")
	bumpTag(t, s, []byte(tag))
	return token, left, err
}

// endTag ends an intent on a tag as an owner does.
func endTag(t *Table, s *mapStore, now int64, tag, nonce string) {
	bumpTag(t, s, []byte(tag))
	t.EndTag(now, tag, nonce)
}
