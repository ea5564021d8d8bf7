// Numbers as people read them.

function threeDigits(value) {
  return value.toFixed(value < 9.995 ? 2 : value < 99.95 ? 1 : 0).replace(/\.0+$|(\.\d)0$/, "$1");
}

export function bytes(value) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  let unit = 0;
  for (; value >= 1000 && unit + 1 < units.length; unit++) value /= 1024;
  return `${unit === 0 ? Math.round(value) : threeDigits(value)} ${units[unit]}`;
}

export function rate(value) {
  return `${bytes(value)}/s`;
}

export function count(value) {
  return Math.round(value).toLocaleString("en-US");
}

export function counted(value, one, many = `${one}s`) {
  return `${count(value)} ${value === 1 ? one : many}`;
}

export function microseconds(value) {
  if (value < 999.5) return `${Math.round(value)} µs`;
  return value < 999500 ? `${threeDigits(value / 1000)} ms` : `${threeDigits(value / 1e6)} s`;
}

export function duration(ms) {
  const seconds = ms / 1000;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 3570) return `${Math.round(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${threeDigits(Math.round(seconds / 360) / 10)} h` : `${Math.round(seconds / 86400)} days`;
}

export function dateAndTime(time) {
  return new Date(time).toLocaleString(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit" });
}

export function timeOfDay(time) {
  return new Date(time).toLocaleTimeString();
}

/** A server's address, with the name of its machine if that is known. */
export function serverName({ address, host }) {
  return host ? `${shortAddress(address)} (${host})` : shortAddress(address);
}

/** Local clusters have long paths as addresses. */
export function shortAddress(address) {
  return address.replace(/^tcp:/, "").replace(/(?:unix:\S*\/)?([\w-]+)\.sock\b/g, "$1")
    .replace(/\b(master|chunkserver) (?=\1(-\d+)?(?![\w.-]))/g, "");
}
