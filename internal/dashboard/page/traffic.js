import { Chart } from "./chart.js";
import { byId, show } from "./dom.js";
import { count, hitRate, micros, percent } from "./format.js";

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
  const { recent, history = [], step_ms: stepMS } = overview;
  const points = history.slice(0, byId("range").value / stepMS + 1);
  const timeOf = (step) => Date.parse(overview.time) - step * stepMS;
  for (const chart of charts) chart.update({ recent, points, steps: Math.max(points.length - 1, minSteps), timeOf });
  byId("range").onchange = () => showTraffic(overview);

  const missing = overview.nodes.filter((n) => !n.report).map((n) => n.id);
  show(byId("left-out"), missing.length > 0 && `The charts and totals do not include ${missing.join(", ")}.`);
}
