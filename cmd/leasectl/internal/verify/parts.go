package verify

import (
	"context"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// splitParts removes the list of parts from a value that was made from other cached values.
func (c *check) splitParts() (list []byte) {
	if c.value != nil {
		own := *c.value
		list, own.Flags, own.Data = reserved.SplitParts(own.Flags, own.Data)
		c.value = &own
	}
	return list
}

// checkParts returns a *skip if a part has changed. The value may then differ from the database, because no reader gets it.
func (j *Job) checkParts(ctx context.Context, list []byte) error {
	digests, ok := parts.ParseKeys(list)
	if !ok {
		return &skip{unreadable, "the list of its parts is damaged"}
	}
	for key, digest := range digests {
		found, err := j.Cache.Peek(ctx, [][]byte{[]byte(j.Mapping.Namespace + key)})
		if err != nil {
			return err
		}
		if v := found[0]; v == nil || parts.DigestOf(v.Flags, v.Data) != digest && !digest.Anchors(v.Version) {
			return &skip{reason: changed}
		}
	}
	return nil
}
