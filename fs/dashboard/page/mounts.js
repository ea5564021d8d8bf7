// The mounts, and their file locks.
import { confirmAction } from "./dialog.js";
import { badge, card, h, loaded, note, table } from "./dom.js";
import { count, duration } from "./format.js";

const ROWS_MAX = 200;
let filter = "";

const placeOf = (one) => one.host ? `${one.host}:${one.mountpoint}` : `session ${one.session}`;
const fileOf = (lock) => lock.path || `inode ${lock.inode}`;
const holderOf = (lock) => `${lock.program ? `${lock.program}, ` : ""}pid ${lock.pid} on ${placeOf(lock)}`;

function mountTable({ sessions }) {
  const mounts = sessions.filter((one) => one.mountpoint && `${placeOf(one)} ${one.program} ${one.domain}`.includes(filter));
  mounts.sort((a, b) => b.unanswered_recalls - a.unanswered_recalls || placeOf(a).localeCompare(placeOf(b), "en", { numeric: true }));
  return [table([
    ["Mount", (one) => [placeOf(one), one.domain && h("small", {}, one.domain)], "name"],
    ["Version", (one) => one.program.split(" ").pop()],
    ["Last heard", (one) => `${duration(one.idle_ms)} ago`, "number"],
    ["Open files", (one) => count(one.open_files), "number"],
    ["Leases", (one) => [count(one.shared_leases + one.exclusive_leases),
      one.unanswered_recalls > 0 && h("small", {}, `${count(one.unanswered_recalls)} recalled`)], "number"],
    ["Restarts", (one) => [count(one.restarts), one.restarts > 0 && h("small", {}, `${duration(one.restart_ago_ms)} ago: ${one.restart_reason}`)], "number"],
  ], mounts.slice(0, ROWS_MAX), "No mounts."),
  mounts.length > ROWS_MAX && note(`These are ${ROWS_MAX} of ${count(mounts.length)} mounts. Use the filter to find others.`)];
}

function breakLocks(lock, locks) {
  const holders = new Set(locks.filter((one) => one.inode === lock.inode && one.state === "held").map(holderOf));
  confirmAction({
    title: `Break all locks of ${fileOf(lock)}?`, verb: "Break locks", danger: true, action: "break-locks", query: { inode: lock.inode },
    text: "Programs that hold them get an I/O error for this file, and may leave it half written.",
    details: h("ul", {}, [...holders].map((holder) => h("li", {}, holder))),
    done: () => `The locks of ${fileOf(lock)} are broken.` });
}

function lockTable({ locks, more }, page) {
  const range = (lock) => lock.start === 0 && lock.end === undefined ? "all" : `${lock.start} to ${lock.end === undefined ? "the end" : lock.end}`;
  return [table([
    ["File", (lock) => [fileOf(lock), h("small", {}, holderOf(lock))], "name"],
    ["Lock", (lock) => `${lock.mode} ${lock.kind}`],
    ["Bytes", range],
    ["State", (lock) => badge(lock.state === "held" ? "healthy" : "warning", lock.state)],
    ["", (lock) => page.mayChange && lock.state === "held" && h("button", { onclick: () => breakLocks(lock, locks) }, "Break"), "actions"],
  ], locks.slice(0, ROWS_MAX), "The masters know no locks. A mount that is the only one to use a file keeps its locks itself."),
  (more || locks.length > ROWS_MAX) && note("Further locks are not shown.")];
}

export const mounts = {
  needs: () => ({ locks: {} }),
  show({ status, locks }, page) {
    if (status.error) return card("Mounts", null, note("Only a leading master knows the mounts."));
    const search = h("input", { type: "search", placeholder: "Machine, path or version", "aria-label": "Filter the mounts", value: filter,
      oninput: (event) => {
        filter = event.target.value;
        page.draw();
      } });
    return [card("Mounts", search, mountTable(status)), card("File locks", null, loaded(locks, (answer) => lockTable(answer, page)))];
  },
};
