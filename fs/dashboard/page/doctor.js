// The findings of the last run of `cairn doctor` on the dashboard's machine.
import { ask } from "./api.js";
import { badge, card, h, loaded, note, table } from "./dom.js";
import { duration, shortAddress } from "./format.js";

const OLD_MS = 15 * 60 * 1000; // the server repeats the checks after 10 minutes, but only while a page asks

function findingTable({ findings, not_checked: notChecked, age_ms: age }) {
  if (!findings) return note("Checking …");
  return h("div", { class: age > OLD_MS && "old" }, table([
    ["Level", (finding) => badge(finding.level === "problem" ? "critical" : "warning", finding.level)],
    ["Area", (finding) => finding.area],
    ["Finding", (finding) => [shortAddress(finding.text), h("small", {}, shortAddress(finding.remedy))], "wide"],
  ], findings, "No findings."), notChecked.length > 0 && note(`Not checked: ${notChecked.join(", ")}.`));
}

export function doctorCard(doctor, page) {
  const again = () => ask("run-doctor", {}, "POST").then(page.refresh);
  const tools = doctor && doctor.findings && [h("small", {}, `checked ${duration(doctor.age_ms)} ago `),
    page.mayChange && h("button", { onclick: again, disabled: doctor.running }, doctor.running ? "Checking …" : "Check again")];
  return card("Findings of cairn doctor", tools, loaded(doctor, findingTable));
}
