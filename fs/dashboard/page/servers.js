// The masters, and the chunkservers by failure domain.
import { ask } from "./api.js";
import { closeButton, confirmAction, showDialog } from "./dialog.js";
import { badge, bar, card, h, loaded, note, render, table } from "./dom.js";
import { bytes, count, counted, duration, shortAddress } from "./format.js";

const LEVELS = { up: "healthy", ok: "healthy", down: "critical", failed: "critical", disk_failed: "critical" };
const TILES_MAX = 60; // with more, each server gets only a small square
let filter = "";

const levelOf = (state) => LEVELS[state] || "warning";
const usedOf = (one) => one.total_bytes - one.free_bytes;

function stateText(server) {
  if (server.state === "down") return `down for ${duration(server.silent_ms)}`;
  if (server.state === "maintenance") return `maintenance, ${duration(server.maintenance_ms)} left`;
  return server.state === "draining" ? `draining, ${count(server.chunks_left)} left` : server.state.replace("_", " ");
}

async function showVerdict(place, id) {
  render(place, note("Checking …"));
  render(place, loaded(await ask("ok-to-stop", { server: id }), ({ ok, reasons }) => h("div", { class: "verdict" },
    ok ? badge("healthy", "It may stop now") : badge("critical", "Not now"), h("ul", {}, reasons.map((reason) => h("li", {}, shortAddress(reason)))))));
}

function serverActions(server) {
  const name = shortAddress(server.address);
  const button = (verb, what) => h("button", { onclick: () => confirmAction({
    ...what, verb, title: `${verb}: ${name}`, query: { server: server.server, ...what.query },
    done: ({ warning }) => `${name}: ${what.result}. ${warning}` }) }, verb);
  return [
    server.maintenance_ms > 0 ?
      button("End maintenance", { action: "maintenance", query: { for: "0" }, text: "It gets new chunks again.", result: "maintenance has ended" }) :
      button("Begin maintenance", { action: "maintenance", text: "It gets no new chunks, and its copies are not replaced while it is away.",
        fields: [{ name: "for", label: "For how long", value: "1h" }], result: "maintenance has begun" }),
    server.draining ?
      button("Cancel drain", { action: "undrain", text: "It keeps the chunks that are left, and gets new ones again.", result: "no longer draining" }) :
      button("Drain", { action: "drain", danger: true, text: `Its ${counted(server.chunks, "chunk")} move to other chunkservers.`, result: "draining" }),
  ];
}

async function showServer(server, page) {
  const disks = h("div", {}, note("Loading …"));
  const verdict = h("div", { role: "status" });
  showDialog(shortAddress(server.address),
    h("p", {}, badge(levelOf(server.state), stateText(server)), ` ${[server.program, ...server.labels].join(" · ")} · id ${server.server}`),
    disks, verdict, h("div", { class: "buttons" }, h("button", { onclick: () => showVerdict(verdict, server.server) }, "May it stop?"),
      page.mayChange && serverActions(server), closeButton()));
  render(disks, loaded(await ask("disks", { server: server.server }), (all) => table([
    ["Disk", (disk) => [disk.directory, h("small", {}, [disk.device, disk.smart && `SMART: ${disk.smart}`, disk.reason].filter(Boolean).join(", "))], "name"],
    ["State", (disk) => badge(levelOf(disk.state), disk.state)],
    ["Free", (disk) => bytes(disk.free_bytes), "number"],
    ["Chunks", (disk) => count(disk.chunks), "number"],
  ], all, "Its disks are not reported.")));
}

function tile(server, small, page) {
  const name = shortAddress(server.address);
  const figures = `${bytes(server.free_bytes)} free · ${counted(server.stores, "disk")} · ${counted(server.chunks, "chunk")}`;
  const fill = bar(usedOf(server), server.total_bytes, "used space");
  const onclick = () => showServer(server, page);
  if (small) {
    const label = `${name}: ${stateText(server)}, ${bytes(server.free_bytes)} free`;
    return h("button", { class: `square ${levelOf(server.state)}`, title: label, "aria-label": label, onclick }, fill);
  }
  return h("button", { class: `tile ${levelOf(server.state)}`, onclick }, h("b", {}, name), badge(levelOf(server.state), stateText(server)), fill,
    h("small", {}, server.state === "down" ? "no figures" : figures));
}

function serverMap(servers, page) {
  const shown = servers.filter((server) => `${server.address} ${server.domain} ${server.state} ${server.labels}`.includes(filter));
  const order = (a, b) => a.localeCompare(b, "en", { numeric: true });
  shown.sort((a, b) => order(a.domain, b.domain) || order(a.address, b.address));
  const small = shown.length > TILES_MAX;
  const alone = new Set(servers.map((server) => server.domain)).size === servers.length;
  const domainOf = (server) => alone && !server.domain.includes("/") ? "Each in its own failure domain" : server.domain;
  const domains = [...new Set(shown.map(domainOf))].map((domain) => {
    const members = shown.filter((server) => domainOf(server) === domain);
    return h("div", { class: "domain" }, h("h3", {}, domain || "this machine", h("small", {}, ` ${counted(members.length, "server")}`)),
      h("div", { class: small ? "squares" : "tiles" }, members.map((server) => tile(server, small, page))));
  });
  return domains.length > 0 ? h("div", { class: small && !alone ? "domains dense" : "domains" }, domains) : note("No chunkserver matches.");
}

function masterState(master) {
  if (!master.answers) return badge("critical", "does not answer");
  return master.joining ? badge("warning", "waits") : badge("healthy", master.leading ? "leads" : "up");
}

function askToStop(master) {
  const verdict = h("div", { role: "status" });
  showDialog(shortAddress(master.address), verdict, h("div", { class: "buttons" }, closeButton()));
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
      card("Chunkservers", search, status.error ? note("Only a leading master knows the chunkservers.") : serverMap(status.servers, page)),
      card("Masters", null, table([
        ["Master", (master) => shortAddress(master.address), "name"],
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
