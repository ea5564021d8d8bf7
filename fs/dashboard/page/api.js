// Requests to the dashboard's server. Each carries the token of the link.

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

/** Never throws: a failure gives an object with `error`. */
export async function ask(name, query = {}, method = "GET") {
  const pairs = Object.entries(query).map(([key, value]) => `${key}=${value.encoded || encodeURIComponent(value)}`);
  try {
    const response = await fetch(`api/${name}?${pairs.join("&")}`,
      { method, headers: { Authorization: `Bearer ${localStorage.getItem("token")}` } });
    const answer = await response.json();
    return response.status === 401 ? { error: answer.error, locked: true } : answer;
  } catch (error) {
    return { error: "The dashboard's server does not answer.", offline: true };
  }
}
