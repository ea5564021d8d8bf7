// Chooses the view, and asks for its facts again and again. A view names them in needs(), and draws them in show().
import { activity } from "./activity.js";
import { askBriefly, isOld, takeToken } from "./api.js";
import { data } from "./data.js";
import { badge, h, note, render } from "./dom.js";
import { duration } from "./format.js";
import { mounts } from "./mounts.js";
import { overview } from "./overview.js";
import { servers } from "./servers.js";

const VIEWS = new Map(Object.entries({ overview, servers, activity, data, mounts }));
const REFRESH_MS = 2000;
const LEVEL_NAMES = { healthy: "Healthy", warning: "Needs attention", critical: "Critical", down: "No leader", unknown: "Unknown" };

/** @type {any} The newest answers, by name. */
const facts = {};
const asking = new Set();
const page = { mayChange: false, draw, refresh };

function viewName() {
  const name = location.hash.slice(1);
  return VIEWS.has(name) ? name : "overview";
}

function drawHeader(status) {
  const links = [...VIEWS.keys()].map((name) => h("a", { href: `#${name}`, "aria-current": name === viewName() && "page" }, name));
  const health = status && status.health;
  const level = health && !isOld(status) ? health.level : "unknown";
  document.title = status ? `${LEVEL_NAMES[level]} · Cairn` : "Cairn";
  render(document.getElementById("header"),
    h("div", { class: "brand" }, h("img", { src: "icon.svg", alt: "" }), "Cairn", health && h("small", {}, status.cluster)),
    h("nav", {}, !(status && status.locked) && links),
    h("div", { class: "state" }, health && !page.mayChange && h("small", {}, "read-only"), status && badge(level, LEVEL_NAMES[level])));
}

function content(status) {
  const banner = (level, title, text) => h("section", { class: `banner ${level}` }, h("h1", {}, title), h("p", {}, text));
  if (!status) return note("Asking the masters …");
  if (status.locked) return banner("warning", "This page needs its token.", `The server's answer: ${status.error}.`);
  if (!status.health) return banner("down", status.error, "Check 'cairn dashboard' and the connection to it. This page keeps trying.");
  const old = isOld(status);
  return [h("div", {}, old && banner("warning", `No answer for ${duration(Math.abs(Date.now() - status.received))}.`, "Everything below is outdated.")),
    h("div", { class: old ? "view old" : "view" }, VIEWS.get(viewName()).show(facts, page))];
}

function draw() {
  const main = document.getElementById("main");
  if (main.dataset.view !== viewName()) main.replaceChildren();
  main.dataset.view = viewName();
  drawHeader(facts.status);
  render(main, content(facts.status));
}

/** Each fact arrives on its own, so a slow one does not delay the others. */
function refresh() {
  for (const [name, query] of Object.entries({ session: {}, status: {}, ...VIEWS.get(viewName()).needs() })) {
    const request = name + JSON.stringify(query);
    if (asking.has(request)) continue;
    asking.add(request);
    askBriefly(name, query).then((answer) => {
      asking.delete(request);
      facts[name] = answer;
      if (name === "session") page.mayChange = answer.may_change === true;
      draw();
    });
  }
  draw();
}

function begin() {
  takeToken();
  refresh();
}

addEventListener("hashchange", begin);
addEventListener("refresh", refresh);
document.addEventListener("visibilitychange", refresh);
// Mounts count calls only while somebody asks, so a hidden page does not. Its title must not stay healthy, though.
setInterval(() => document.hidden ? draw() : refresh(), REFRESH_MS);
begin();
