// @ts-check
// The last events of a key, as leasectl trace has them.

import { command, html, muted, table } from "./dom.js";
import { duration, micros, moment } from "./format.js";
import { nameOf } from "./names.js";

/** @import {KeyEvent, KeyEvents} from "./types.js" */

/** @type {Record<string, string>} */
const meanings = {
  granted: "A reader got a lease, to load the value",
  filled: "The reader has stored its value",
  rejected: "The fill was not stored",
  released: "The reader has given up its lease without a value",
  voided: "This change has ended a lease",
  invalidated: "The value and the lease are void",
  stored: "A plain command has stored a value",
  deleted: "A plain command has removed the value",
  intent: "A writer has begun, so nothing is cached",
  committed: "The writer has committed",
  aborted: "The writer has changed nothing",
  intent_expired: "The writer has not ended its intent in time",
  doubt: "The writer is lost and may still commit, so the key waits for a fence",
  fenced: "A fence has ended the doubt",
  dropped: "A reader could not use the value",
  too_large: "The value was too large to store",
  no_room: "The node had no memory for the value",
  tag_invalidated: "The values with this tag are void",
  tag_intent: "A writer has begun on this tag",
  tag_intent_ended: "The writer of this tag has ended",
  flushed: "A flush has voided values and leases",
};

/** @type {Record<string, string>} */
const reasons = {
  invalidated: "the key was invalidated or changed during the load, so the value may be old",
  superseded: "the lease had expired, and another reader got a newer one",
  quarantined: "a writer's intent was open, or the key is followed and had no proof",
  owner: "the shard has moved or its owner restarted during the load",
  tag: "a tag was invalidated or the key flushed during the load, or a followed key lacks its tag",
  unknown: "the lease had ended long before, or was already used",
  doubt: "the key was in doubt, and the reader had not fenced the database",
};

/** @type {(ms: number) => string} */
const lifetime = (ms) => (ms < 0 ? "no expiry" : ms === 0 ? "expired at once" : `expires after ${duration(ms)}`);

/** @type {(event: KeyEvent) => unknown} */
function explain({ kind, reason, token, load_ms: loadMS, ttl_ms: ttlMS, tags = [] }) {
  const details = [
    token && `L${token}`,
    loadMS && `loaded in ${micros(1000 * loadMS)}`,
    ttlMS !== undefined && lifetime(ttlMS),
    ...tags.map((tag) => `tag ${nameOf(tag)}`),
  ];
  return [
    [meanings[kind] ?? kind, reason && (reasons[reason] ?? reason)].filter(Boolean).join(": "),
    html("small", { class: "muted" }, details.filter(Boolean).join(", ")),
  ];
}

/** @type {(event: KeyEvent) => string} */
const origin = ({ client = "", user, via }) => `${user ? `${user}@` : ""}${client}${via ? ` via ${via}` : ""}` || "–";

/** @type {{label: string, cell: (event: KeyEvent) => unknown}[]} */
const columns = [
  { label: "Time", cell: (e) => moment(e.time) },
  { label: "Event", cell: (e) => html("strong", {}, e.kind) },
  { label: "By", cell: origin },
  { label: "What happened", cell: explain },
];

const troubles = ["rejected", "too_large", "no_room", "doubt", "intent_expired"];

/** @type {(all: KeyEvents, trace: string) => Element} */
export const story = ({ events, truncated, missing = [] }, trace) =>
  html("div", { id: "story" },
    events.length > 0
      ? table(columns, events, (e) => ({ class: troubles.includes(e.kind) ? "warning" : "" }))
      : muted("The nodes remember no event of this key. Hits, touches and evictions are no events."),
    truncated && muted("Earlier events may be missing. Only the last rejection stays in the list, however many events follow it."),
    missing.length > 0 && muted(`The events of ${missing.map((m) => m.node).join(", ")} are missing.`),
    command(trace));
