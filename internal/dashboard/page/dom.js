// Builds and updates elements. Strings always become text nodes, never markup.

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => document.getElementById(id);

/** @type {(id: string) => HTMLInputElement} */
export const input = byId;

export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// Children may be nested in arrays. Those that are false, missing or empty are left out.
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.flat(Infinity).filter(Boolean));
  return element;
}

// show replaces the content of an element. It changes only what differs, so focus and selection outlive a refresh.
export function show(element, ...children) {
  const focused = document.activeElement;
  const key = focused?.matches("button.key") && focused.value;
  patchChildren(element, html("div", {}, children));
  if (key && focused.value !== key) { // the keys have changed their order
    focused.blur();
    [...element.querySelectorAll("button.key")].find((button) => button.value === key)?.focus({ preventScroll: true });
  }
}

function patchChildren(shown, wanted) {
  const children = [...wanted.childNodes];
  children.forEach((child, i) => (shown.childNodes[i] ? patch(shown.childNodes[i], child) : shown.append(child)));
  while (shown.childNodes.length > children.length) shown.lastChild.remove();
}

function patch(shown, wanted) {
  if (shown.isEqualNode(wanted)) return;
  if (shown.nodeName !== wanted.nodeName || shown instanceof Text) return shown.replaceWith(wanted);
  for (const name of shown.getAttributeNames()) if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  for (const { name, value } of wanted.attributes) shown.setAttribute(name, value);
  patchChildren(shown, wanted);
}

/**
 * table has a row for each item.
 * @template Item
 * @param {{label: string, cell: (item: Item) => unknown, number?: boolean, hint?: string}[]} columns
 * @param {Item[]} items
 * @param {(item: Item) => object} rowAttributes
 */
export function table(columns, items, rowAttributes = () => ({})) {
  const align = (column) => (column.number ? "number" : "");
  const head = (column) => html("th", { scope: "col", class: align(column), title: column.hint ?? "" }, column.label);
  const cells = (item) => columns.map((column) => html("td", { class: align(column), "data-label": column.label }, column.cell(item)));
  return html("table", {},
    html("thead", {}, html("tr", {}, columns.map(head))),
    html("tbody", {}, items.map((item) => html("tr", rowAttributes(item), cells(item)))));
}

/** @type {(pair: unknown[]) => Element[]} */
export const term = ([name, value]) => [html("dt", {}, name), html("dd", {}, value)];

export const state = (tone, text) => html("span", { class: `state ${tone}` }, text);

export const muted = (text) => html("p", { class: "muted" }, text);

/**
 * words wraps each word of a command, so that a line ends between words, and not after a dash.
 * @type {(text: string) => unknown[]}
 */
export const words = (text) => text.split(" ").map((word, i) => [i > 0 && " ", html("span", {}, word)]);

/** @type {(text: string) => Element} */
export const command = (text) => html("code", { class: "command", tabindex: 0 }, words(text));

// The focus selects a command, as a click does, so that the keyboard can copy it.
document.addEventListener("focusin", ({ target }) => target.matches(".command") && getSelection().selectAllChildren(target));
