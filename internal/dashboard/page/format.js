// Numbers for people. A value that was not measured is NaN or undefined, and shows as a dash.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (n = 0) => (n < 10000 ? n.toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 }) : compact.format(n));

export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

export const percent = (share) => (Number.isFinite(share) ? `${Number((100 * share).toFixed(1))} %` : "–");

export const bytes = (n) => scale(n, [["B", 1024], ["KiB", 1024], ["MiB", 1024], ["GiB", Infinity]]);

export const micros = (us) => (us ? scale(us, [["µs", 1000], ["ms", 1000], ["s", Infinity]]) : "–");

export const duration = (ms) => scale(ms / 1000, [["s", 60], ["min", 60], ["h", 24], ["d", Infinity]]);

export const clock = (time) => new Date(time).toLocaleTimeString("en-GB");

/** @type {(time: string) => string} */
export const moment = (time) =>
  new Date(time).toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3 });

/** @type {(text: string) => string} */
export const base64 = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

export const hitRate = ({ hits = 0, copy_hits = 0, misses = 0 }) => (hits + copy_hits) / (hits + copy_hits + misses);

// Each unit comes with the factor to the next one.
function scale(n, [[unit, factor], ...larger]) {
  return n < factor ? `${count(n)} ${unit}` : scale(n / factor, larger);
}
