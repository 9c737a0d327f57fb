import { html, muted, show, state, svg } from "./dom.js";
import { clock } from "./format.js";

// Chart draws lines over time. Its caption has the present values, or those under the pointer or the arrow keys' cursor.
export class Chart {
  #figure;
  #spec;
  #data;
  #cursor; // steps before the newest point; undefined: none

  // spec is {title, format(value), top, lines: [{name, tone, value(activity)}]}. Without top, the axis fits the data.
  constructor(figure, spec) {
    this.#figure = figure;
    this.#spec = spec;
    for (const type of ["pointermove", "pointerdown"]) figure.addEventListener(type, (event) => this.#point(event));
    for (const type of ["mouseleave", "blur"]) figure.addEventListener(type, () => this.#move(undefined));
    figure.addEventListener("keydown", (event) => this.#press(event));
  }

  // data is {recent, points, steps, timeOf(step), whole}: points has the newest first, and the axis is steps wide. The points
  // that are at least whole steps old lack a node.
  update(data) {
    this.#data = data;
    this.#move(this.#cursor);
  }

  #point({ clientX }) {
    const { right, width } = this.#figure.getBoundingClientRect();
    this.#move(Math.round(((right - clientX) / width) * this.#data?.steps));
  }

  #press(event) {
    const at = this.#cursor ?? -1;
    const targets = { ArrowLeft: at + 1, ArrowRight: at - 1, Home: Infinity, End: 0, Escape: undefined };
    if (!(event.key in targets) || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.#move(targets[event.key]);
  }

  #move(step) {
    if (!this.#data) return;
    this.#cursor = step === undefined ? step : Math.max(0, Math.min(step, this.#data.points.length - 1));
    show(this.#figure, this.#caption(), this.#plot());
  }

  #caption() {
    const { title, format, lines: [first, ...others] } = this.#spec;
    const chosen = this.#data.points[this.#cursor];
    const isPartial = (this.#cursor ?? 0) >= this.#data.whole;
    const value = (line) => format(line.value(chosen ?? this.#data.recent));
    return html("figcaption", { "aria-live": chosen ? "polite" : "off" },
      muted((chosen ? `${title} at ${clock(this.#data.timeOf(this.#cursor))}` : title) + (isPartial ? " (incomplete)" : "")),
      html("strong", {}, value(first)),
      first.name && state(first.tone, first.name),
      others.filter((line) => this.#data.points.some(line.value)).map((line) => state(line.tone, `${line.name} ${value(line)}`)));
  }

  #plot() {
    const { title, format, lines } = this.#spec;
    const { points, steps, timeOf, whole } = this.#data;
    const series = lines.map((line) => points.map(line.value));
    const highest = Math.max(0, ...series.flat().filter(Number.isFinite));
    const top = this.#spec.top ?? roundUp(highest);
    return [
      html("div", { class: "axis" }, format(top)),
      svg("svg", { viewBox: `${-steps} -100 ${steps} 100`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}, at most ${format(highest)}` },
        svg("rect", { class: "gap", x: -steps, y: -100, width: Math.max(0, steps - whole), height: 100 }),
        svg("path", { class: "grid", d: [0, -50, -100].map((y) => `M0 ${y}H${-steps}`).join("") }),
        lines.map((line, i) => svg("path", { class: line.tone, d: path(series[i], top) })),
        this.#cursor !== undefined && svg("path", { class: "cursor", d: `M${-this.#cursor} 0V-100` })),
      html("div", { class: "axis" }, [steps, steps / 2, 0].map((step) => html("span", {}, clock(timeOf(step))))),
    ];
  }
}

// path leaves gaps where nothing was measured. A value between two gaps is a dot.
function path(values, top) {
  return values.map((value, step) => {
    if (!Number.isFinite(value)) return "";
    const point = `${-step} ${((-100 * value) / top).toFixed(1)}`;
    return Number.isFinite(values[step - 1]) ? `L${point}` : `M${point}h0`;
  }).join("");
}

function roundUp(n) {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return power * [1, 2, 4, 6, 8, 10].find((factor) => factor * power >= n);
}
