// The masters, and the chunkservers by failure domain.
import { ask } from "./api.js";
import { closeButton, confirmAction, showDialog } from "./dialog.js";
import { badge, bar, card, h, note, renderLoaded, table } from "./dom.js";
import { bytes, count, counted, duration, serverName, shortAddress } from "./format.js";
import { survival } from "./survival.js";

const LEVELS = { up: "healthy", ok: "healthy", down: "critical", failed: "critical", disk_failed: "critical" };
const TILES_MAX = 60; // with more, each server gets only a small square
let filter = "";

const levelOf = (state) => LEVELS[state] || "warning";
const usedOf = (one) => one.total_bytes - one.free_bytes;

function stateText(server) {
  if (server.state === "down") return `down for ${duration(server.silent_ms)}`;
  if (server.state === "maintenance") return `maintenance, ${duration(server.maintenance_ms)} left${server.alive ? "" : ", down"}`;
  return server.state === "draining" ? `draining, ${count(server.chunks_left)} left` : server.state.replace("_", " ");
}

function verdictBadge({ ok, data_has_spare }) {
  if (!ok) return badge("critical", "Not now");
  return data_has_spare ? badge("healthy", "It may stop now") : badge("warning", "It may stop now, but without a spare");
}

async function showVerdict(place, id) {
  renderLoaded(place, null);
  renderLoaded(place, await ask("ok-to-stop", { server: id }), (verdict) => h("div", { class: "verdict" },
    verdictBadge(verdict), h("ul", {}, [...verdict.reasons, ...verdict.outlook].map((line) => h("li", {}, shortAddress(line))))));
}

/** What the data survives before an action. */
function survivalNow() {
  const place = h("div", { class: "verdict" });
  ask("status").then((status) => renderLoaded(place, status, survival));
  return place;
}

function serverActions(server) {
  const name = serverName(server);
  const button = (verb, what) => h("button", { onclick: () => confirmAction({
    ...what, verb, details: survivalNow(), title: `${verb}: ${name}`, query: { server: server.server, ...what.query },
    done: () => `${name}: ${what.result}.` }) }, verb);
  return [
    server.maintenance_ms > 0 ?
      button("End maintenance", { action: "maintenance", query: { for: "0" }, text: "It may get new chunks again, and its copies are replaced if it is down.",
        result: "maintenance has ended" }) :
      button("Begin maintenance", { action: "maintenance",
        text: "It gets no new chunks, and repair waits for it while it is down. This does not make it safe to stop: ask 'May it stop?' first.",
        fields: [{ name: "for", label: "For how long", value: "1h" }], result: "maintenance has begun" }),
    server.draining ?
      button("Cancel drain", { action: "undrain", text: "It keeps the chunks that are left, and may get new ones again.", result: "no longer draining" }) :
      button("Drain", { action: "drain", danger: true, result: "draining",
        text: `Its ${counted(server.chunks, "chunk")} move to other chunkservers, if those can take them. The data may then survive fewer losses.` }),
  ];
}

async function showServer(server, status, page) {
  const state = h("div", {});
  const disks = h("div", {}, note("Loading …"));
  const verdict = h("div", { role: "status" });
  renderLoaded(state, status, () =>
    [badge(levelOf(server.state), stateText(server)), ` ${[server.program, ...server.labels].join(" · ")} · id ${server.server}`]);
  showDialog(serverName(server), state, disks, verdict,
    h("div", { class: "buttons" }, h("button", { onclick: () => showVerdict(verdict, server.server) }, "May it stop?"),
      page.mayChange && serverActions(server), closeButton()));
  renderLoaded(disks, await ask("disks", { server: server.server }), (all) => table([
    ["Disk", (disk) => [disk.directory, h("small", {}, [disk.device, disk.smart && `SMART: ${disk.smart}`, disk.reason].filter(Boolean).join(", "))], "name"],
    ["State", (disk) => badge(levelOf(disk.state), disk.state)],
    ["Free", (disk) => bytes(disk.free_bytes), "number"],
    ["Chunks", (disk) => count(disk.chunks), "number"],
  ], all, "Its disks are not reported."));
}

function tile(server, small, onclick) {
  const name = serverName(server);
  const figures = `${bytes(server.free_bytes)} free · ${counted(server.stores, "disk")} · ${counted(server.chunks, "chunk")}`;
  const fill = bar(usedOf(server), server.total_bytes, "used space");
  if (small) {
    const label = `${name}: ${stateText(server)}, ${bytes(server.free_bytes)} free`;
    return h("button", { class: `square ${levelOf(server.state)}`, title: label, "aria-label": label, onclick }, fill);
  }
  return h("button", { class: `tile ${levelOf(server.state)}`, onclick }, h("b", {}, name), badge(levelOf(server.state), stateText(server)), fill,
    h("small", {}, server.alive ? figures : "no figures"));
}

function serverMap(status, page) {
  const { servers } = status;
  const shown = servers.filter((server) => `${server.address} ${server.host} ${server.domain} ${server.state} ${server.labels}`.includes(filter));
  const order = (a, b) => a.localeCompare(b, "en", { numeric: true });
  shown.sort((a, b) => order(a.domain, b.domain) || order(a.address, b.address));
  const small = shown.length > TILES_MAX;
  const alone = new Set(servers.map((server) => server.domain)).size === servers.length;
  const domainOf = (server) => alone && !server.domain.includes("/") ? "All" : server.domain;
  const domains = [...new Set(shown.map(domainOf))].map((domain) => {
    const members = shown.filter((server) => domainOf(server) === domain);
    return h("div", { class: "domain" }, h("h3", {}, domain || "this machine", h("small", {}, ` ${counted(members.length, "server")}`)),
      h("div", { class: small ? "squares" : "tiles" }, members.map((server) => tile(server, small, () => showServer(server, status, page)))));
  });
  return domains.length > 0 ? h("div", { class: small && !alone ? "domains dense" : "domains" }, domains) : note("No chunkserver matches.");
}

function masterState(master) {
  if (!master.answers) return badge("critical", "does not answer");
  if (master.obstacle) return [badge("warning", "does not count"), h("small", {}, master.obstacle)];
  return master.joining ? badge("warning", "waits") : badge("healthy", master.leading ? "leads" : "up");
}

function askToStop(master) {
  const verdict = h("div", { role: "status" });
  showDialog(serverName(master), verdict, h("div", { class: "buttons" }, closeButton()));
  showVerdict(verdict, master.master);
}

export const servers = {
  needs: () => ({}),
  show({ status }, page) {
    const search = h("input", { type: "search", placeholder: "Name, domain or state", "aria-label": "Filter the chunkservers", value: filter,
      oninput: (event) => {
        filter = event.target.value;
        page.draw();
      } });
    const ifAnswers = (cell) => (master) => master.answers ? cell(master) : "–";
    return [
      card("Chunkservers", search, status.error ? note("Only a leading master knows the chunkservers.") : serverMap(status, page)),
      card("Masters", null, table([
        ["Master", serverName, "name"],
        ["State", masterState],
        ["Role", (master) => master.role || "–"],
        ["Behind", ifAnswers((master) => counted(master.behind, "change")), "number"],
        ["Log", ifAnswers((master) => bytes(master.log_bytes)), "number"],
        ["Version", ifAnswers((master) => master.program.split(" ").pop())],
        ["", (master) => !status.error && master.answers && h("button", { onclick: () => askToStop(master) }, "May it stop?"), "actions"],
      ], status.masters, "No master is known.")),
    ];
  },
};
