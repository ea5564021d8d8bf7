// The losses that the data survives, in the words of `cairn status`.
import { h } from "./dom.js";
import { shortAddress } from "./format.js";

/** Green only in a healthy cluster, because the text also covers the masters. */
export function survival({ survives, health }) {
  let level = health.level === "healthy" ? "healthy" : "plain";
  if (survives.below_goal) level = "warning";
  if (!survives.known) level = "unknown";
  return h("section", { class: `banner ${level}` }, h("h1", {}, `Survives: ${survives.text}`),
    survives.notes.length > 0 && h("ul", {}, survives.notes.map((text) => h("li", {}, shortAddress(text)))));
}
