/* Leases, intents and the fence: one key of one shard, two nodes, and one row with the shard's fence in the database.
 * Each atomic step is one call under the shard's lock, one entry of Raft's log, or one statement. Any process may pause for ever
 * between two steps. That stands for a stall, a death, and a lost request or reply.
 *
 * bounds: WRITERS=1 READS=1 CRASHES=2 MOVES=1 FOLDS=1 FENCER=0
 * bounds: WRITERS=2 READS=2 CRASHES=0 MOVES=0 FOLDS=0 FENCER=1
 * bounds: WRITERS=1 READS=2 CRASHES=1 MOVES=1 FOLDS=1 FENCER=1
 * long bounds: WRITERS=2 READS=2 CRASHES=1 MOVES=1 FOLDS=0 FENCER=0
 */
mtype = { Nothing,
	VoidLease,     /* an invalidation or an intent ends the lease */
	BarUnderIntent,/* under an intent there is no hit and no lease */
	DropHidden,    /* the value from before an intent goes, unless its only writer has rolled back */
	Doubt,         /* an intent that expires becomes a doubt */
	CheckFence,    /* a writer compares its token with the fence */
	FenceWaits,    /* raising the fence waits for the writers that have checked it */
	CompareFence,  /* a fence ends only the doubts below its token */
	OwnFence,      /* a lease that was granted in doubt fills only after its own fence */
	Note,          /* an intent needs a note in Raft's log, which puts a later owner in doubt */
	InheritDoubt,  /* a doubt survives a second crash */
	NewEpoch,      /* a new owner has a higher epoch, so tokens only increase */
	AwaitSession,  /* a new owner starts only when the old one's session is over */
	HandOver,      /* a move carries intents and doubts */
	SendChanged,   /* a move voids the copy of a value that has changed, or has a writer */
	CancelRaises   /* a cancelled move raises the epoch, so that it cannot succeed later */
};
#include "rules.h"
#define NONE 255                /* no value */
#define FIRST(epoch) (32 * (epoch))

byte db, fence, sharers;        /* the row's version; the fence, and how many transactions have checked it */
byte floor;                     /* no hit may be older: the last commit under an intent (P3, P4), or before an acknowledged ld (P1, P2) */
byte epoch = 1, doubtBelow; bit noted;  /* control.State; the rest is the owner's lease.Table */
byte token = FIRST(1), value = NONE, lease, intent[WRITERS], doubt[WRITERS], shardDoubt;
bit open = 1, leasedInDoubt, changed;

#define ANY(a) (a[0] || a[WRITERS - 1])
#define BARRED (rule(BarUnderIntent) && ANY(intent))
#define IN_DOUBT (shardDoubt || ANY(doubt))
#define HIT (open && !BARRED && !IN_DOUBT && value != NONE)  /* Table.decide */
#define next(t) token++; t = token
#define drop() value = NONE; changed = 1
#define dropLease() lease = 0; leasedInDoubt = 0
#define voidLease() when(rule(VoidLease), dropLease())

inline reportFence(t) {         /* Owner.Fence and Table.Fence; a token of an earlier epoch counts too */
	when(doubt[0] < t || without(CompareFence), doubt[0] = 0);
	when(doubt[WRITERS - 1] < t || without(CompareFence), doubt[WRITERS - 1] = 0);
	if
	:: shardDoubt && (t >= shardDoubt || without(CompareFence)) ->  /* State.applyFenced */
		shardDoubt = 0; doubtBelow = 0
	:: else
	fi
}
inline raiseFence(t) { atomic { sharers == 0 || without(FenceWaits) -> when(t > fence, fence = t) } }  /* sqlfence.Fence.Fence */

active [READS] proctype Reader() {
	byte t, loaded; bit inDoubt, fenced;
	atomic { open && !BARRED && !HIT -> next(t); lease = t; inDoubt = IN_DOUBT; leasedInDoubt = inDoubt }  /* Table.grant; an older lease has expired */
	if
	:: inDoubt -> raiseFence(t); fenced = 1                          /* Fences.RaiseForRead */
	:: true                                                          /* a client without a fence */
	fi;
	loaded = db;                                                     /* the loader */
	atomic { open ->                                                 /* Table.Fill and Table.judge */
		when(fenced, reportFence(t));
		when(lease == t && !BARRED && !IN_DOUBT && (fenced || !leasedInDoubt || without(OwnFence)), value = loaded; changed = 1);
		when(lease == t, dropLease());
		t = 0; loaded = 0; inDoubt = 0; fenced = 0
	}
}

active [FENCER] proctype Fencer() {  /* a reader of another key of the shard, or `leasectl fence run` */
	byte t;
	atomic { open && IN_DOUBT -> next(t) }
	raiseFence(t);
	atomic { open -> reportFence(t); t = 0 }
}

active [WRITERS] proctype Writer() {
	byte w = _pid % WRITERS, t; bit restore;
	if
	:: atomic { db++; t = db }                                       /* without an intent: COMMIT, and then Table.Invalidate */
	   atomic { open -> drop(); voidLease(); when(t > floor, floor = t); t = 0 }
	:: atomic { open -> when(rule(Note), noted = 1);                 /* Owner.Note, and Table.Begin with Table.hide */
		when((ANY(intent) || IN_DOUBT) && rule(DropHidden), drop());
		next(t); intent[w] = t; voidLease()
	   }
	   if
	   :: atomic { fence <= t || without(CheckFence) -> sharers++ }  /* pgsql.Schema.Check */
		if
		:: atomic { db++; floor = db; sharers-- }                    /* COMMIT */
		:: atomic { restore = 1; sharers-- }                         /* a certain rollback */
		fi
	   :: fence > t
	   fi;
	   atomic { open ->                                              /* Table.End */
		if
		:: intent[w] == t -> intent[w] = 0; when((!restore || t < FIRST(epoch)) && rule(DropHidden), drop())
		:: doubt[w] == t -> doubt[w] = 0; voidLease()
		:: else -> drop(); voidLease()
		fi;
		t = 0; restore = 0
	   }
	fi
}

active [WRITERS] proctype Expiry() {  /* Table.expireIntents */
	byte w = _pid % WRITERS;
	atomic { open && intent[w] -> when(rule(Doubt), doubt[w] = intent[w]); intent[w] = 0; drop() }
}

active [FOLDS] proctype Fold() {  /* Table.fold: the doubts of keys become one of the shard */
	atomic { open && ANY(doubt) ->
		when(doubt[0] >= shardDoubt, shardDoubt = doubt[0] + 1);
		when(doubt[WRITERS - 1] >= shardDoubt, shardDoubt = doubt[WRITERS - 1] + 1);
		doubt[0] = 0; doubt[WRITERS - 1] = 0
	}
}

inline nextEpoch() { epoch++; token = FIRST(epoch); dropLease() }  /* Table.Raise. Table.judge rejects the fills of other epochs */
#define forgetWriters() intent[0] = 0; intent[WRITERS - 1] = 0; doubt[0] = 0; doubt[WRITERS - 1] = 0

active [CRASHES] proctype Crash() {
	if
	:: atomic { open -> open = 0 }                                   /* Owner.Lapse: the node is dead, or its own clock has ended its session */
	:: without(AwaitSession)
	fi;
	atomic {                                                         /* State.changeOwner, Owner.Open */
		assert(!open);                                               /* P6 */
		when(without(NewEpoch), epoch--);
		nextEpoch(); forgetWriters(); drop();
		doubtBelow = (noted || doubtBelow && rule(InheritDoubt) -> FIRST(epoch) : 0);
		shardDoubt = doubtBelow; noted = 0; open = 1
	}
}

active [MOVES] proctype Move() {
	byte copy, at;
	atomic { open -> copy = value; changed = 0; at = epoch }  /* Owner.Copy */
	atomic { open && at == epoch -> open = 0;                        /* Owner.Leave, Copy.finish */
		when((changed || ANY(intent) || ANY(doubt)) && rule(SendChanged), copy = NONE)
	}
	if
	:: atomic { when(rule(CancelRaises), nextEpoch()); open = 1 }    /* State.applyCancel, Owner.Raise */
	:: true
	fi;
	atomic { at == epoch ->                                          /* State.applyMoved, which may arrive late; Table.TakeOver */
		assert(!open);                                               /* P6 */
		nextEpoch(); value = copy; open = 1; copy = 0;
		when(without(HandOver), forgetWriters(); shardDoubt = 0)
	}
}

active proctype Check() {       /* any lg or get, at any moment. A get also hits under the doubt of the shard */
	atomic { open && !BARRED && !ANY(doubt) && value != NONE -> assert(value >= floor) }
}
