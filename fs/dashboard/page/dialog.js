// The dialog, which confirms each action, and the message that follows it.
import { ask } from "./api.js";
import { h, render } from "./dom.js";

const dialog = /** @type {any} */ (document.getElementById("dialog"));
const toast = document.getElementById("toast");
let toastTimer = 0;

function say(text) {
  render(toast, h("p", {}, text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => render(toast), 8000);
}

export function showDialog(title, ...content) {
  dialog.replaceChildren(h("h2", { id: "dialog-title" }, title), h("div", {}, content));
  if (!dialog.open) dialog.showModal();
  const first = dialog.querySelector("input, .cancel");
  if (first) first.focus();
}

export function closeButton(label = "Close") {
  return h("button", { type: "button", class: "cancel", onclick: () => dialog.close() }, label);
}

/**
 * Asks, and then sends the action with `query` and the values of the fields. An error or a warning stays in the dialog.
 * @param {{title: string, text: string, details?: any, verb: string, action: string, done: (answer: any) => string, danger?: boolean,
 *          query?: object, fields?: {name: string, label: string, value?: string, hint?: string}[]}} what
 */
export function confirmAction({ title, text, details, verb, action, done, danger = false, query = {}, fields = [] }) {
  const error = h("p", { class: "error", role: "alert" });
  const submit = h("button", { type: "submit", class: danger ? "danger" : "primary" }, verb);
  const inputs = fields.map(({ name, value, hint }) => h("input", { name, value, placeholder: hint, autocomplete: "off" }));
  const onsubmit = async (event) => {
    event.preventDefault();
    submit.disabled = true;
    const answer = await ask(action, { ...query, ...Object.fromEntries(inputs.map((input) => [input.name, input.value])) }, "POST");
    submit.removeAttribute("disabled");
    if (answer.error && submit.isConnected && dialog.open) return render(error, answer.error);
    if (submit.isConnected) dialog.close();
    const warnings = [answer.less_safe, answer.warning].filter(Boolean).map((warning) => h("p", {}, warning));
    if (warnings.length > 0) showDialog(done(answer), h("div", { class: "banner warning" }, warnings), h("div", { class: "buttons" }, closeButton()));
    else say(answer.error || done(answer));
    dispatchEvent(new Event("refresh"));
  };
  showDialog(title, h("form", { onsubmit }, h("p", {}, text), details, fields.map(({ label }, i) => h("label", {}, label, inputs[i])), error,
    h("div", { class: "buttons" }, closeButton("Cancel"), submit)));
}
