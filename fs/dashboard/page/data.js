// Quotas, the sizes of trees, snapshots and the trash.
import { ask, exact } from "./api.js";
import { closeButton, confirmAction, showDialog } from "./dialog.js";
import { badge, bar, card, h, loaded, note, renderLoaded, table } from "./dom.js";
import { bytes, count, counted, dateAndTime, duration } from "./format.js";

const QUOTA_LEVELS = { resting: "healthy", ok: "healthy", full: "critical" };
const ROWS_MAX = 200;
const SNAPSHOTS_SHOWN = 5;
const unfolded = new Set(); // trees whose older snapshots are shown too
const PATH_FIELD = { name: "path", label: "Directory, from the root of the cluster", hint: "/projects/a" };

function setQuota(account) {
  const limits = [{ name: "bytes", label: "Size limit (empty: unchanged)", hint: "500G, or none" },
    { name: "files", label: "File limit (empty: unchanged)", hint: "1M, or none" }];
  const of = (one) => one.kind === "tree" ? { path: exact(one, "name") } : { path: "/", kind: one.kind, id: one.id };
  confirmAction({
    title: account ? `Quota of ${account.name}` : "Set a quota", text: "Programs get an error when they reach a limit.", verb: "Set quota",
    action: "set-quota", query: account ? of(account) : {}, fields: account ? limits : [PATH_FIELD, ...limits],
    done: ({ name }) => `The quota of ${name} is set.` });
}

function usage(used, limit, format, label) {
  return h("div", { class: "usage" }, h("span", {}, format(used), limit > 0 && h("span", { class: "of" }, ` of ${format(limit)}`)), limit > 0 && bar(used, limit, label));
}

function quotaTable({ accounts }, page) {
  return table([
    ["Tree or owner", (one) => one.kind === "tree" ? one.name : `${one.kind} ${one.name}`, "name"],
    ["Size", (one) => usage(one.bytes + one.held_bytes, one.hard_bytes || one.soft_bytes, bytes, "used bytes")],
    ["Files", (one) => usage(one.files + one.directories, one.hard_files || one.soft_files, count, "used files")],
    ["State", (one) => badge(QUOTA_LEVELS[one.state] || "warning", one.state.replace(/_/g, " "))],
    ["", (one) => page.mayChange && h("button", { onclick: () => setQuota(one) }, "Change"), "actions"],
  ], [...accounts].sort((a, b) => b.bytes - a.bytes).slice(0, ROWS_MAX),
  "No quotas. Trees appear here by size once they have a quota, or after 'cairn usage on'.");
}

function takeSnapshot(tree) {
  const name = { name: "name", label: "Name (empty: the time)" };
  confirmAction({
    title: tree ? `Snapshot of ${tree.path}` : "Take a snapshot", text: "All mounts pause their writes for a moment.", verb: "Take snapshot",
    action: "take-snapshot", query: tree ? { path: exact(tree, "path") } : {}, fields: tree ? [name] : [PATH_FIELD, name],
    done: (answer) => `The snapshot ${answer.name} is taken.` });
}

function deleteSnapshot(tree, snapshot) {
  confirmAction({
    title: `Delete the snapshot ${snapshot.name}?`, text: `This version of ${tree.path} is then gone for good.`, verb: "Delete", danger: true,
    action: "delete-snapshot", query: { path: exact(tree, "path"), name: exact(snapshot, "name") },
    done: () => `The snapshot ${snapshot.name} is deleted.` });
}

function snapshotsOf(tree, page) {
  const newest = [...tree.snapshots].reverse();
  const shown = unfolded.has(tree.path) ? newest : newest.slice(0, SNAPSHOTS_SHOWN);
  const unfold = () => {
    unfolded.add(tree.path);
    page.draw();
  };
  return h("div", { class: "tree" },
    h("div", { class: "card-head" }, h("h3", {}, tree.path, h("small", {}, tree.schedule ? ` every ${duration(tree.schedule.every_ms)}` : " no schedule")),
      page.mayChange && h("button", { onclick: () => takeSnapshot(tree) }, "Take now")),
    table([
      ["Snapshot", (snapshot) => snapshot.name, "name"],
      ["Taken", (snapshot) => dateAndTime(snapshot.created), "number"],
      ["Keeps", (snapshot) => bytes(snapshot.kept_bytes), "number"],
      ["", (snapshot) => page.mayChange && h("button", { onclick: () => deleteSnapshot(tree, snapshot) }, "Delete"), "actions"],
    ], shown, "No snapshots yet."),
    shown.length < newest.length && h("button", { onclick: unfold }, `Show all ${count(newest.length)}`));
}

function snapshotList({ trees, more }, page) {
  const chosen = trees.filter((tree) => tree.snapshots.length > 0 || tree.schedule);
  return [chosen.length === 0 ? note("No snapshots.") : chosen.map((tree) => snapshotsOf(tree, page)), more && note("Further directories are not shown.")];
}

function restore(tree, entry) {
  confirmAction({
    title: `Restore ${entry.path}?`, text: "It returns to its old place. If its name is taken, it gets the ending .restored.", verb: "Restore",
    action: "restore", query: { path: exact(tree, "path"), ...entry.directory ? { entry: exact(entry, "path") } : { id: entry.id } },
    done: ({ files, directories }) => `Restored ${counted(files, "file")} and ${counted(directories, "directory", "directories")}.` });
}

async function showTrash(tree, page) {
  const place = h("div", {}, note("Loading …"));
  showDialog(`Trash of ${tree.path}`, place, h("div", { class: "buttons" }, closeButton()));
  // A directory is restored by its path, so only its newest version can be chosen.
  const mayRestore = (entry, entries) => !entry.directory || entry === entries.find((one) => one.path === entry.path);
  renderLoaded(place, await ask("trash", { path: exact(tree, "path") }), ({ entries, total, all_users }) => [table([
    ["Entry", (entry) => entry.path + (entry.directory ? "/" : ""), "name"],
    ["Size", (entry) => entry.directory ? "–" : bytes(entry.size_bytes), "number"],
    ["Removed", (entry) => dateAndTime(entry.removed), "number"],
    ["Left", (entry) => duration(entry.left_ms), "number"],
    ["", (entry) => page.mayChange && mayRestore(entry, entries) && h("button", { onclick: () => restore(tree, entry) }, "Restore"), "actions"],
  ], entries.reverse(), all_users ? "The trash is empty." : "The dashboard's user has no entries, and may not see those of others."),
  total > entries.length && note(`These are the newest of ${count(total)} entries. 'cairn trash list' shows all.`)]);
}

function trashTable({ trees }, page) {
  return table([
    ["Directory", (tree) => tree.path, "name"],
    ["Keeps removed files for", (tree) => duration(tree.trash_ms), "number"],
    ["", (tree) => h("button", { onclick: () => showTrash(tree, page) }, "Open trash"), "actions"],
  ], trees.filter((tree) => tree.trash_ms > 0), "Removed files are not kept. 'cairn trash set' turns the trash on.");
}

export const data = {
  needs: () => ({ quotas: {}, trees: {} }),
  show({ status, quotas, trees }, page) {
    if (status.error) return card("Data", null, note("Quotas, snapshots and the trash need a leading master."));
    if (trees && trees.error) return card("Data", null, note(trees.error));
    const button = (label, action) => page.mayChange && h("button", { class: "primary", onclick: () => action(null) }, label);
    return [
      card("Quotas and largest trees", button("Set a quota", setQuota), loaded(quotas, (answer) => quotaTable(answer, page))),
      card("Snapshots", button("Take a snapshot", takeSnapshot), loaded(trees, (answer) => snapshotList(answer, page))),
      card("Trash", null, loaded(trees, (answer) => trashTable(answer, page))),
    ];
  },
};
