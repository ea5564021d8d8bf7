// The last events, as in `cairn events`.
import { card, h, loaded, note, table } from "./dom.js";
import { count, dateAndTime } from "./format.js";

const EVENTS_SHOWN = 10;
let unfolded = false;

function eventTable({ events, complete_since: since }, page) {
  const shown = [...events].reverse().slice(0, unfolded ? undefined : EVENTS_SHOWN);
  const unfold = () => {
    unfolded = true;
    page.draw();
  };
  return [table([
    ["Event", (event) => event.text, "wide"],
    ["At", (event) => dateAndTime(event.time), "number"],
  ], shown, "No events."),
  shown.length < events.length && h("button", { onclick: unfold }, `Show all ${count(events.length)}`),
  since && note(`Complete since ${dateAndTime(since)}.`)];
}

export function eventsCard(events, page) {
  return card("Last events", null, loaded(events, (answer) => eventTable(answer, page)));
}
