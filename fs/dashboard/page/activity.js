// The live load, as in `cairn top`, and the slowest calls.
import { card, choice, h, loaded, table } from "./dom.js";
import { count, counted, microseconds, rate, shortAddress, timeOfDay } from "./format.js";

const VIEWS = { programs: "Program", directories: "Directory", files: "File", users: "User", mounts: "Mount", chunkservers: "Chunkserver", disks: "Disk" };
const ROWS_MAX = 15;
let view = "programs";
let sortBy = ""; // empty: the server's order, in which rows that lead by any measure come first

function nameCell(row) {
  const place = [row.pid && `pid ${row.pid}`, row.place && shortAddress(row.place)].filter(Boolean).join(" on ");
  return [view === "chunkservers" ? shortAddress(row.name) : row.name,
    h("small", {}, row.reported ? place : `${place} not reported`, row.places > 1 && ` and ${counted(row.places - 1, "other mount")}`)];
}

function loadTable(top, page) {
  const rows = [...top[view]];
  if (sortBy) rows.sort((a, b) => b[sortBy] - a[sortBy]);
  const column = (heading, field, format) => [
    h("button", { class: "sort", "aria-pressed": String(sortBy === field), onclick: () => {
      sortBy = sortBy === field ? "" : field;
      page.draw();
    } }, heading),
    (row) => row.reported && row[field] > 0 ? format(row[field]) : "–", "number"];
  return table([
    [VIEWS[view], nameCell, "name"],
    column("Calls/s", "calls_per_second", count),
    column("Read", "read_bytes_per_second", rate),
    column("Written", "written_bytes_per_second", rate),
    column("Time/s", "wait_us_per_second", microseconds),
    ["Mean", (row) => row.calls_per_second > 0 ? microseconds(row.wait_us_per_second / row.calls_per_second) : "–", "number"],
  ], rows.slice(0, ROWS_MAX), top.complete ? "No calls in the last second." : "Waiting for the reports of the mounts …");
}

function totals({ total, mounts_total: mounts, mounts_not_reported: silent }) {
  return h("p", { class: "totals" }, h("b", {}, count(total.calls_per_second)), " calls/s · ", h("b", {}, rate(total.read_bytes_per_second)), " read · ",
    h("b", {}, rate(total.written_bytes_per_second)), ` written · ${counted(mounts, "mount")}`, silent > 0 && ` (${count(silent)} not reported)`);
}

function slowestTable(top) {
  const waits = (call) => call.waits.filter((wait) => wait.us >= call.duration_us / 10).map((wait) =>
    h("div", {}, `${Math.round(100 * wait.us / call.duration_us)} % ${shortAddress(wait.text)}`));
  return table([
    ["Call", (call) => [`${call.call} ${call.path}`, call.result !== "ok" && ` = ${call.result}`,
      h("small", {}, `${call.program} (${call.user}) on ${call.mount}`)], "name"],
    ["Took", (call) => microseconds(call.duration_us), "number"],
    ["Waited for", waits, "wide"],
    ["At", (call) => timeOfDay(call.time), "number"],
  ], top.slowest.slice(0, 10), top.complete ? "No slow calls." : "Waiting for the reports of the mounts …");
}

export const activity = {
  needs: () => ({ top: {} }),
  show({ top }, page) {
    const views = choice("View", Object.keys(VIEWS), view, (chosen) => {
      view = chosen;
      page.draw();
    });
    return [card("Load", views, loaded(top, (answer) => [totals(answer), loadTable(answer, page)])),
      card("Slowest calls of the last hour", null, loaded(top, slowestTable))];
  },
};
