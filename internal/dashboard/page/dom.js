// Builds and updates elements. Strings always become text nodes, never markup.

export const byId = (id) => document.getElementById(id);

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
  patchChildren(element, html("div", {}, children));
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

// table has a row for each item. A column is {label, cell(item), number, hint}.
export function table(columns, items, rowAttributes = () => ({})) {
  const align = (column) => (column.number ? "number" : "");
  const head = (column) => html("th", { scope: "col", class: align(column), title: column.hint ?? "" }, column.label);
  const cells = (item) => columns.map((column) => html("td", { class: align(column), "data-label": column.label }, column.cell(item)));
  return html("table", {},
    html("thead", {}, html("tr", {}, columns.map(head))),
    html("tbody", {}, items.map((item) => html("tr", rowAttributes(item), cells(item)))));
}

export const term = ([name, value]) => [html("dt", {}, name), html("dd", {}, value)];

export const state = (tone, text) => html("span", { class: `state ${tone}` }, text);

export const muted = (text) => html("p", { class: "muted" }, text);
