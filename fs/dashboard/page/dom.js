// Builds and updates elements. Strings always become text, never markup.
import { FRESH_MS, isOld } from "./api.js";
import { timeOfDay } from "./format.js";

const SVG_TAGS = new Set(["svg", "path", "line"]);

/**
 * Attributes that begin with "on" are handlers. Children may be nested in arrays; false and null are left out.
 * @param {string} tag
 * @param {Record<string, any>} attributes
 * @param {...any} children
 * @returns {any}
 */
export function h(tag, attributes = {}, ...children) {
  const element = SVG_TAGS.has(tag) ?
    document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) {
      element[name] = value;
    } else if (value !== false && value !== undefined) {
      element.setAttribute(name, value === true ? "" : value);
    }
  }
  element.append(...nodes(children));
  return element;
}

/** @returns {Node[]} */
function nodes(children) {
  return children.flat(Infinity).filter((child) => child !== false && child !== null && child !== undefined)
    .map((child) => child instanceof Node ? child : document.createTextNode(String(child)));
}

function update(old, fresh) {
  if (old.nodeName !== fresh.nodeName) {
    old.replaceWith(fresh);
  } else if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
  } else {
    for (const name of old.getAttributeNames()) {
      if (!fresh.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) {
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    for (const handler of ["onclick", "oninput", "onpointermove", "onpointerleave"]) old[handler] = fresh[handler];
    render(old, [...fresh.childNodes]);
  }
}

/** Changes only what differs, so that focus, selection and scrolling stay. */
export function render(parent, ...children) {
  const fresh = nodes(children);
  const old = [...parent.childNodes];
  fresh.forEach((node, i) => i < old.length ? update(old[i], node) : parent.append(node));
  old.slice(fresh.length).forEach((node) => node.remove());
}

export function card(title, tools, ...content) {
  return h("section", { class: "card" }, h("div", { class: "card-head" }, h("h2", {}, title), h("div", { class: "tools" }, tools)), content);
}

/** A state has a sign and a word, so that it does not depend on its color. */
export function badge(level, text) {
  return h("span", { class: `badge ${level}` }, text);
}

export function bar(used, total, label) {
  const part = total > 0 ? used / total : 0;
  return h("progress", { max: 1, value: part.toFixed(3), class: part >= 0.9 ? "high" : "", "aria-label": label });
}

export function note(...content) {
  return h("p", { class: "empty" }, content);
}

/** One of several choices. */
export function choice(label, options, chosen, choose) {
  return h("div", { class: "choice", role: "group", "aria-label": label }, options.map((option) =>
    h("button", { "aria-pressed": String(option === chosen), onclick: () => choose(option) }, option)));
}

/** A column is [heading, cell function, class]. On a phone, each row becomes a block with these headings as labels. */
export function table(columns, rows, ifEmpty) {
  if (rows.length === 0) return note(ifEmpty);
  const label = (heading) => heading instanceof Node ? heading.textContent : heading;
  return h("table", {},
    h("thead", {}, h("tr", {}, columns.map(([heading, , kind]) => h("th", { class: kind, scope: "col" }, heading)))),
    h("tbody", {}, rows.map((row) => h("tr", {}, columns.map(([heading, cell, kind]) =>
      h("td", { class: kind, "data-label": label(heading) }, cell(row)))))));
}

/** Shows the content for an answer of the server, or its error. An old answer is gray, and has its time. */
export function loaded(answer, content) {
  if (!answer) return note("Loading …");
  if (answer.error) return h("p", { class: "empty error" }, answer.error);
  const old = isOld(answer);
  return [h("div", { class: old && "old" }, content(answer)), old && h("p", { class: "outdated" }, `Outdated: this is from ${timeOfDay(answer.received)}.`)];
}

/** Like loaded(), for a place that is not refreshed, such as a dialog. */
export function renderLoaded(place, answer, content) {
  const draw = () => render(place, loaded(answer, content));
  clearTimeout(place.timer);
  place.timer = answer && setTimeout(draw, answer.received + FRESH_MS + 100 - Date.now());
  draw();
}
