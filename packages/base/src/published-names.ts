/**
 * Validates the app names and agent URLs that a region publishes to the global index. The region's publisher checks
 * them before it sends them, and routers check them again before use. An invalid item is left out on its own, so it
 * never blocks the valid ones.
 */
export const APP_CHARS_MAX = 255;
const API_CHARS_MAX = 512;
/** An HTTP or HTTPS URL without credentials, a query or a fragment. */
const API = /^https?:\/\/[^\s/?#@]+(\/[^\s?#]*)?$/;
/** Control characters would break logs, terminals and line-based protocols. */
const CONTROL = /\p{Cc}/u;

/** Why an app with this name cannot be published; undefined if it can. */
export function appNameProblem(name: string): string | undefined {
  if (name === "") return "the name is empty";
  if (name.length > APP_CHARS_MAX) return `the name has ${name.length} characters, but the limit is ${APP_CHARS_MAX}`;
  if (name === "." || name === "..") return "the name cannot be a part of a URL";
  return CONTROL.test(name) ? "the name has control characters" : undefined;
}

/** Returns an agent's API URL with its scheme in lower case, or undefined if routers cannot use the URL. */
export function usableApi(url: string): string | undefined {
  const lower = url.replace(/^https?:/i, (scheme) => scheme.toLowerCase());
  return lower.length <= API_CHARS_MAX && API.test(lower) ? lower : undefined;
}
