package control

import "fmt"

// An entry is a format version, its kind and its fields. A kind keeps its number and fields for
// ever. New entries get new numbers; a new version is for what an old program must not skip.
const entryVersion = 1

const (
	kindInit = 1 + iota
	kindTerm
	kindPutMember
	kindDrain
	kindRemoveMember
	kindRegister
	kindRenew
	kindExpire
	kindAssign
	kindRelease
	kindNote
	kindFenced
	kindQuiet
	kindPlan
	kindMoved
	kindCancel
	kindRaise
	kindReset
	kindSet
	kindDrainSession
	kindInitAfter // an Init with a Version
	kindUsers
	kindFollowed
	kindDeclare
	kindFill
	kindFilled
	kindResume
	kindNarrow
	kindTakeOffline
	kindEnd
)

// Encode encodes an entry. Equal entries have equal bytes.
func Encode(e Entry) []byte {
	enc := encoder{b: []byte{entryVersion}}
	e.encode(&enc)
	return enc.b
}

// Decode reads what Encode wrote. The error wraps ErrDamaged or ErrTooNew.
func Decode(data []byte) (Entry, error) {
	d := decoder{b: data}
	if v := d.number(); d.err == nil && v != entryVersion {
		return nil, fmt.Errorf("%w: format %d; this program reads %d", ErrTooNew, v, entryVersion)
	}
	kind := d.number()
	if d.err == nil && kind >= kindEnd {
		return nil, fmt.Errorf("%w: an entry of kind %d", ErrTooNew, kind)
	}
	e := d.entry(kind)
	if err := d.finish(); err != nil {
		return nil, err
	}
	return e, nil
}

func (d *decoder) entry(kind uint64) Entry {
	switch kind {
	case kindInit:
		return d.init()
	case kindTerm:
		return Term{d.number(), d.text()}
	case kindPutMember:
		return PutMember{d.text(), d.text(), d.text(), d.text(), d.text(), d.number()}
	case kindDrain:
		return Drain{d.text(), d.flag()}
	case kindRemoveMember:
		return RemoveMember{d.text()}
	case kindRegister:
		return Register{d.text(), d.text(), d.number(), d.number()}
	case kindRenew:
		return Renew{readList(d, 2, func() Renewal { return Renewal{d.session(), d.number()} })}
	case kindExpire:
		return d.expire()
	case kindTakeOffline:
		return TakeOffline{readList(d, 3, d.expire)}
	case kindAssign:
		return Assign{d.owners()}
	case kindRelease:
		return Release{d.text(), d.session(), d.flag(), d.duration()}
	case kindNote:
		return Note{d.session(), readList(d, 4, func() NotedShard { return NotedShard{d.id(), d.epoch(), d.note()} })}
	case kindFenced:
		return Fenced{readList(d, 2, func() FencedShard { return FencedShard{d.id(), d.number()} })}
	case kindQuiet:
		return Quiet{d.session(), readList(d, 3, func() QuietShard { return QuietShard{d.id(), d.epoch(), d.number()} })}
	case kindPlan:
		return Plan{d.session(), d.owners()}
	case kindMoved:
		return Moved{d.id(), d.number(), d.epoch(), d.session(), d.session(), d.number(), d.duration()}
	case kindCancel:
		return Cancel{d.id(), d.number(), d.epoch(), d.session()}
	case kindRaise:
		return Raise{d.session(), d.id(), d.epoch(), d.epoch()}
	case kindReset:
		return Reset{d.session(), d.shardEpochs(), d.flag()}
	case kindSet:
		return Set{d.settings()}
	case kindDrainSession:
		return DrainSession{d.session()}
	case kindFollowed:
		return d.followed()
	case kindDeclare:
		return Declare{d.number(), readList(d, 1, d.text)}
	case kindNarrow:
		return Narrow{d.number(), readList(d, 1, d.text)}
	case kindFill:
		return d.fill()
	case kindFilled:
		return Filled(d.fill())
	case kindResume:
		return Resume{d.session(), d.session(), d.number()}
	case kindUsers:
		return d.users()
	case kindInitAfter:
		version := d.number()
		if version == 0 {
			d.fail("version 0 in a kind with a version")
		}
		e := d.init()
		e.Version = version
		return e
	}
	d.fail("an entry of kind %d", kind)
	return nil
}

func (d *decoder) init() Init {
	return Init{
		Cluster: d.text(), Incarnation: d.number(), Settings: d.settings(),
		Shards: readList(d, 4, func() InitialShard { return InitialShard{d.epoch(), d.number(), d.note()} }),
	}
}

func (d *decoder) owners() []Assignment {
	return readList(d, 3, func() Assignment { return Assignment{d.id(), d.epoch(), d.session()} })
}

func (d *decoder) shardEpochs() []ShardEpoch {
	return readList(d, 2, func() ShardEpoch { return ShardEpoch{d.id(), d.epoch()} })
}

func (e *encoder) owners(os []Assignment) {
	writeList(e, os, func(o Assignment) { e.shardEpoch(o.Shard, o.Epoch); e.session(o.To) })
}

func (e *encoder) shardEpochs(as []ShardEpoch) {
	writeList(e, as, func(a ShardEpoch) { e.shardEpoch(a.Shard, a.Epoch) })
}

func (m Init) encode(e *encoder) {
	if m.Version == 0 {
		e.number(kindInit)
	} else {
		e.number(kindInitAfter)
		e.number(m.Version)
	}
	e.text(m.Cluster)
	e.number(m.Incarnation)
	e.settings(&m.Settings)
	writeList(e, m.Shards, func(f InitialShard) { e.number(uint64(f.Epoch)); e.number(f.DoubtBelow); e.note(f.Noted) })
}

func (m Term) encode(e *encoder) {
	e.number(kindTerm)
	e.number(m.Term)
	e.text(m.Node)
}

func (m PutMember) encode(e *encoder) {
	e.number(kindPutMember)
	for _, s := range []string{m.Node, m.Birth, m.Peer, m.Client, m.Admin} {
		e.text(s)
	}
	e.number(m.Weight)
}

func (m Drain) encode(e *encoder) {
	e.number(kindDrain)
	e.text(m.Node)
	e.flag(m.On)
}

func (m RemoveMember) encode(e *encoder) {
	e.number(kindRemoveMember)
	e.text(m.Node)
}

func (m Register) encode(e *encoder) {
	e.number(kindRegister)
	e.text(m.Node)
	e.text(m.Birth)
	e.number(m.Life)
	e.number(m.Count)
}

func (m Renew) encode(e *encoder) {
	e.number(kindRenew)
	writeList(e, m.Renewals, func(r Renewal) { e.session(r.Session); e.number(r.Seq) })
}

func (m Expire) encode(e *encoder) {
	e.number(kindExpire)
	e.expire(m)
}

func (e *encoder) expire(m Expire) {
	e.session(m.Session)
	e.number(m.Seq)
	e.owners(m.Owners)
}

func (d *decoder) expire() Expire { return Expire{d.session(), d.number(), d.owners()} }

func (m Assign) encode(e *encoder) {
	e.number(kindAssign)
	e.owners(m.Owners)
}

func (m Release) encode(e *encoder) {
	e.number(kindRelease)
	e.text(m.Node)
	e.session(m.Session)
	e.flag(m.ByLock)
	e.duration(m.Near)
}

func (m Note) encode(e *encoder) {
	e.number(kindNote)
	e.session(m.Session)
	writeList(e, m.Items, func(n NotedShard) { e.shardEpoch(n.Shard, n.Epoch); e.note(n.Note) })
}

func (m Fenced) encode(e *encoder) {
	e.number(kindFenced)
	writeList(e, m.Items, func(f FencedShard) { e.number(uint64(f.Shard)); e.number(f.Token) })
}

func (m Quiet) encode(e *encoder) {
	e.number(kindQuiet)
	e.session(m.Session)
	writeList(e, m.Items, func(c QuietShard) { e.shardEpoch(c.Shard, c.Epoch); e.number(c.Notes) })
}

func (m Plan) encode(e *encoder) {
	e.number(kindPlan)
	e.session(m.From)
	e.owners(m.Moves)
}

func (m Moved) encode(e *encoder) {
	e.number(kindMoved)
	e.number(uint64(m.Shard))
	e.number(m.Transfer)
	e.number(uint64(m.Epoch))
	e.session(m.From)
	e.session(m.To)
	e.number(m.TagFloor)
	e.duration(m.Near)
}

func (m Cancel) encode(e *encoder) {
	e.number(kindCancel)
	e.number(uint64(m.Shard))
	e.number(m.Transfer)
	e.number(uint64(m.Epoch))
	e.session(m.From)
}

func (m Raise) encode(e *encoder) {
	e.number(kindRaise)
	e.session(m.Session)
	e.shardEpoch(m.Shard, m.From)
	e.number(uint64(m.AtLeast))
}

func (m Reset) encode(e *encoder) {
	e.number(kindReset)
	e.session(m.Session)
	e.shardEpochs(m.Items)
	e.flag(m.Doubt)
}

func (m Set) encode(e *encoder) {
	e.number(kindSet)
	e.settings(&m.Settings)
}

func (m DrainSession) encode(e *encoder) {
	e.number(kindDrainSession)
	e.session(m.Session)
}
