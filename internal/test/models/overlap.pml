/* Barriers of one connector that overlap, and a write whose rows stay open. Any process may pause between two steps.
 *
 * A barrier's reply shows only the changes in its scope: the rows, or the catalog too. barriers.pml shows the rest. A read must show each write
 * whose result the program has, unless that writer is waiting in Close.
 *
 * bounds: FAILURES=2
 */
mtype = { Nothing,
	InOrder,       /* a barrier finishes after the one before it */
	FailTogether,  /* and fails with it */
	KeepScope,     /* the repetition of a failed barrier has its scope */
	OpenRowsOwe,   /* reads go to the database while a write's rows are open */
	RestoreDebt    /* and again if the wait in Close fails */
};
#include "rules.h"
#define ROWS 1
#define CATALOG 2
#define MOST 6

byte committed, shown, known;   /* sets of the two changes; known are those that the program may rely on */
byte count, next, nextScope, last, owed, passed, failures;
bool finished[MOST + 1], failed[MOST + 1];
byte open[2];                   /* the barrier of each writer's open rows */

inline request(more) { when(next == 0, count++; next = count); nextScope = nextScope | more | ROWS }

active [2] proctype Writer() {
	byte change = (_pid == 0 -> ROWS : CATALOG), own;
	committed = committed | change;
	atomic { count < MOST -> request(change); own = next }
	atomic { known = known | change; when(rule(OpenRowsOwe), open[_pid] = own) }       /* Queue.OweForNow */
	atomic { known = known & ~change; open[_pid] = 0 }                                 /* Close begins to wait */
	atomic { known = known | change; when(own > owed && rule(RestoreDebt), owed = own) }
}

active [2] proctype Sender() {  /* Queue.run */
	byte own, scope, before; bool ok;
	do
	:: atomic { next && count < MOST - 1 -> own = next; scope = nextScope; before = last; last = own; next = 0; nextScope = 0 }
	   if
	   :: atomic { shown = shown | committed & scope; ok = true }
	   :: atomic { failures < FAILURES -> failures++ }
	   fi;
	   atomic {                 /* Queue.finish */
		before == 0 || finished[before] || without(InOrder) ->
		failed[own] = !ok || failed[before] && rule(FailTogether); finished[own] = true;
		when(last == own, last = 0);
		if
		:: failed[own] -> when(without(KeepScope), scope = ROWS); request(scope)
		:: else -> passed = own
		fi;
		own = 0; scope = 0; before = 0; ok = false
	   }
	od
}

active proctype Read() {        /* Queue.IsBehind, at any moment */
	assert((known & ~shown) == 0 || owed > passed || open[0] > passed || open[1] > passed)
}
