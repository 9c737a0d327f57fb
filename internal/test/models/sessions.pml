/* Sessions that are suspended and continue: one key, two nodes, and a log that may stall for any time. Leases are left out, so a fill is one step.
 * A writer commits, and then sends one invalidation, which it never repeats.
 *
 * bounds: WRITERS=2 MOVES=1
 */
mtype = { Nothing,
	CloseGates,    /* a suspended node serves nothing */
	AwaitRenewal,  /* it continues only if its State shows a new renewal, so no other node has had its shards */
	DropRejected,  /* a change that it rejects still removes the value */
	DropLeaving,   /* a suspension drops the values of a shard whose gate is closed for a move */
	DropArriving,  /* and the values that have arrived for such a shard */
	LimitAge       /* values end with a suspension that is longer than --warm-restart */
};
#include "rules.h"
#define NONE 255

byte db, floor;                 /* the row's version; no hit may be older than floor */
byte unseen, deferred;          /* the last version whose invalidation has reached no node; the last one that a move has held up */
byte value[2] = NONE;
bit open[2], suspended[2], expired[2], leaving;

#define SERVES(n) (open[n] && (!suspended[n] || without(CloseGates)))
#define raise(to) when(to > floor, floor = to)

inline suspend(n) {             /* Holder.Expire and Owner.Suspend */
	suspended[n] = 1;
	when(leaving && (n == 0 && rule(DropLeaving) || n == 1 && rule(DropArriving)), value[n] = NONE)
}

active [2] proctype Node() {
	bit n = _pid;
	when(n == 0, open[n] = 1);
	do
	:: atomic { SERVES(n) && value[n] == NONE -> value[n] = db }     /* a fill */
	:: atomic { SERVES(n) -> assert(value[n] >= floor && !SERVES(1 - n)) }  /* any read */
	:: atomic { !suspended[n] -> suspend(n) }
	:: atomic { suspend(0); suspend(1); when(leaving, raise(deferred)) }  /* the log stalls for a whole session */
	:: atomic { suspended[n] && (!expired[n] || without(AwaitRenewal)) -> suspended[n] = 0 }  /* Holder.Applied, Owner.Extend */
	:: atomic { suspended[n] && open[n] && !expired[n] ->            /* Holder.Expire, at the end of its Patience */
		raise(unseen); when(rule(LimitAge), value[n] = NONE)
	   }
	:: atomic { n == 0 && suspended[0] && open[0] && !expired[0] ->  /* State.applyExpire, which this node does not see yet */
		expired[0] = 1; value[1] = NONE; open[1] = 1
	   }
	od
}

active [WRITERS] proctype Writer() {
	byte t; bit n;
	atomic { db++; t = db }
	atomic { n = open[1];
		if
		:: SERVES(n) -> value[n] = NONE; raise(t)                    /* Table.Invalidate */
		:: open[n] && suspended[n] -> when(rule(DropRejected), value[n] = NONE); raise(t)  /* Owner.dropRejected */
		:: leaving -> deferred = t
		:: unseen = t
		fi
	}
}

active [MOVES] proctype Move() {
	atomic { SERVES(0) -> open[0] = 0; leaving = 1; value[1] = value[0] }  /* Owner.Copy, Owner.Leave */
	if
	:: atomic { !suspended[1] -> leaving = 0; open[1] = 1 }          /* State.applyMoved, Owner.Open */
	:: atomic { !suspended[0] -> leaving = 0; open[0] = 1 }          /* State.applyCancel, Owner.Raise */
	fi
}
