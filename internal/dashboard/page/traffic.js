import { Chart } from "./chart.js";
import { byId, show } from "./dom.js";
import { clock, count, hitRate, micros, percent } from "./format.js";

const minSteps = 6;

const charts = [
  new Chart(byId("requests"), {
    title: "Requests a second",
    format: count,
    lines: [
      { tone: "accent", value: (a) => a.requests ?? 0 },
      { name: "rejected", tone: "critical", value: (a) => a.unavailable },
    ],
  }),
  new Chart(byId("hit-rate"), { title: "Hit rate", format: percent, top: 1, lines: [{ tone: "accent", value: hitRate }] }),
  new Chart(byId("latency"), {
    title: "Latency, the highest of all nodes",
    format: micros,
    lines: [
      { name: "p99", tone: "accent", value: (a) => a.p99_us },
      { name: "median", tone: "neutral", value: (a) => a.p50_us },
    ],
  }),
];

export function showTraffic(overview) {
  const { recent, history = [], gaps = [], step_ms: stepMS } = overview;
  const points = history.slice(0, byId("range").value / stepMS + 1);
  const timeOf = (step) => Date.parse(overview.time) - step * stepMS;
  const shown = gaps.filter((gap) => gap.age_ms / stepMS < points.length - 1 || gap.cause === "silent");
  const whole = Math.min(...shown.map((gap) => gap.age_ms / stepMS));
  for (const chart of charts) chart.update({ recent, points, steps: Math.max(points.length - 1, minSteps), timeOf, whole });
  byId("range").onchange = () => showTraffic(overview);
  const lacking = shown.map((gap) => explain(gap, clock(timeOf(gap.age_ms / stepMS))));
  show(byId("left-out"), lacking.length > 0 && `In the shaded time, the figures lack ${lacking.join("; ")}.`);
}

/** @type {(gap: {node: string, cause: string}, time: string) => string} */
function explain({ node, cause }, time) {
  if (cause === "silent") return `${node}, which does not reply`;
  return cause === "removed" ? `${node}, which was a member until about ${time}` : `${node}, which started at ${time}`;
}
