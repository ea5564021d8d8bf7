// Requests to the dashboard's server. Each carries the token of the link, and has a deadline.

const REFRESH_LIMIT_MS = 20000; // longer than the server waits for the masters
const ACTION_LIMIT_MS = 120000;
export const FRESH_MS = 10000; // without a leader, each status takes about half of this

/** Takes the token out of the address bar. Only this site, with this port, can read the place where it goes. */
export function takeToken() {
  const found = /^#token=(\w+)$/.exec(location.hash);
  if (!found) return;
  localStorage.setItem("token", found[1]);
  history.replaceState(null, "", location.pathname);
}

/** A name from the server, for a request. Names that are not UTF-8 come with their exact bytes. */
export function exact(object, key) {
  const hex = object[`${key}_hex`];
  return hex ? { encoded: hex.replace(/../g, "%$&") } : object[key];
}

/** Whether an answer of ask() is too old to be shown as the present state. */
export function isOld(answer) {
  return Math.abs(Date.now() - answer.received) >= FRESH_MS;
}

async function send(url, method, limitMs) {
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(), limitMs);
  try {
    const response = await fetch(url,
      { method, headers: { Authorization: `Bearer ${localStorage.getItem("token")}` }, signal: deadline.signal });
    const answer = await response.json();
    return response.status === 401 ? { error: answer.error, locked: true } : answer;
  } catch {
    return { error: `The dashboard's server does not answer.${method === "POST" ? " The action may have been done anyway." : ""}` };
  } finally {
    clearTimeout(timer);
  }
}

/** Never throws: a failure gives an object with `error`. Each answer has the time at which it was `received`. */
export async function ask(name, query = {}, method = "GET", limitMs = ACTION_LIMIT_MS) {
  const pairs = Object.entries(query).map(([key, value]) => `${key}=${value.encoded || encodeURIComponent(value)}`);
  return Object.assign(await send(`api/${name}?${pairs.join("&")}`, method, limitMs), { received: Date.now() });
}

/** For facts that the page asks for again and again. */
export function askBriefly(name, query) {
  return ask(name, query, "GET", REFRESH_LIMIT_MS);
}
