// A line chart of values at equal steps of time. Null values are gaps.
import { h, render } from "./dom.js";
import { dateAndTime } from "./format.js";

const HEIGHT = 100;

/** The top of the axis: a round number in the unit that is shown. */
function roundUp(value, base) {
  const unit = base ** Math.floor(Math.log(Math.max(value, 1)) / Math.log(base));
  const steps = [2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600, 800, base];
  return unit * steps.find((step) => step * unit >= value);
}

/** The parts between gaps, as lists of "x,y". */
function runs(values, top) {
  const all = [[]];
  values.forEach((value, x) => value === null ? all.push([]) : all[all.length - 1].push([x, HEIGHT * (1 - value / top)]));
  return all.filter((run) => run.length > 0);
}

function paths(values, top, kind) {
  const line = (run) => `M${run.map(([x, y]) => `${x},${y.toFixed(1)}`).join("L")}h0.01`;
  const area = (run) => `${line(run)}V${HEIGHT}H${run[0][0]}Z`;
  const parts = runs(values, top);
  return [h("path", { class: `area ${kind}`, d: parts.map(area).join("") }), h("path", { class: `line ${kind}`, d: parts.map(line).join("") })];
}

/**
 * The legend shows the newest values, or those under the pointer. A short history is stretched, but at most twelve times.
 * @param {{title: string, history: any, series: {label: string, values: (number|null)[]}[], format: (value: number) => string, base?: number}} what
 */
export function chart({ title, history, series, format, base = 1000 }) {
  const steps = history.used_bytes.length;
  const first = Math.min(Math.max(history.used_bytes.findIndex((value) => value !== null), 0), steps - steps / 12);
  const lines = series.map(({ label, values }) => ({ label, values: values.slice(first) }));
  const last = steps - first - 1;
  const top = roundUp(Math.max(1, ...lines.flatMap(({ values }) => values)), base);
  const timeAt = (x) => 1000 * (history.end_seconds - (last - x) * history.step_seconds);
  const kinds = ["first", "second"];
  const legend = (x, when) => [when && h("span", { class: "when" }, when), lines.map(({ label, values }, i) =>
    h("span", { class: lines.length > 1 ? `key ${kinds[i]}` : "" }, lines.length > 1 && `${label} `, h("b", {}, values[x] === null ? "–" : format(values[x]))))];
  const newest = () => legend(history.used_bytes[steps - 1] === null ? last - 1 : last, false);
  const legendOf = (event) => event.currentTarget.closest("figure").querySelector(".legend");
  const onpointermove = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    const x = Math.max(0, Math.min(last, Math.round(last * (event.clientX - box.left) / box.width)));
    render(legendOf(event), legend(x, dateAndTime(timeAt(x))));
  };
  const tick = (x) => h("span", {}, history.step_seconds < 3600 ?
    new Date(timeAt(x)).toLocaleTimeString(undefined, { hour: "2-digit", minute: "2-digit" }) :
    new Date(timeAt(x)).toLocaleDateString(undefined, { month: "short", day: "numeric" }));
  return h("figure", {},
    h("figcaption", {}, h("h3", {}, title), h("div", { class: "legend" }, newest())),
    h("div", { class: "plot" },
      h("div", { class: "y" }, [top, top / 2, 0].map((value) => h("span", {}, format(value)))),
      h("svg", { viewBox: `0 0 ${last} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": title, onpointermove,
        onpointerleave: (event) => render(legendOf(event), newest()) },
      [0, HEIGHT / 2, HEIGHT].map((y) => h("line", { x1: 0, x2: last, y1: y, y2: y })),
      lines.map(({ values }, i) => paths(values, top, kinds[i]))),
      h("div", { class: "x" }, [0, last / 2, last].map(tick))));
}
