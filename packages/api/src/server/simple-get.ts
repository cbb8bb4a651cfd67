/**
 * Decides whether a request is simple enough for the HTTP server's fast path, which responds without the web framework.
 * Both paths must give the same response, so the fast path takes no request that they might read differently.
 */
import type { IncomingMessage } from "node:http";

/** Headers that announce a body. */
const BODY_HEADERS = ["content-length", "transfer-encoding"];

/**
 * True for a GET that has no body, no malformed `Host` and no repeated header, which the normal route might read
 * differently. Reads the raw headers, because creating an object of them would take a tenth of the request's time.
 */
export function isSimpleGet({ method, httpVersion, rawHeaders }: IncomingMessage): boolean {
  if (method !== "GET" || httpVersion !== "1.1") return false;
  const names = new Set<string>();
  // `rawHeaders` has alternating names and values.
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = (rawHeaders[i] ?? "").toLowerCase();
    if (names.has(name) || BODY_HEADERS.includes(name)) return false;
    if (name === "host" && !isWellFormedHost(rawHeaders[i + 1] ?? "")) return false;
    names.add(name);
  }
  return true;
}

/** Most requests have the same `Host`, so remembering one saves parsing it each time. */
let lastWellFormedHost: string | undefined;

/** True if a URL parser reads the header as this very host name, with an optional port, as the framework requires. */
function isWellFormedHost(host: string): boolean {
  if (host === lastWellFormedHost) return true;
  const url = `http://${host}`;
  if (!URL.canParse(url) || new URL(url).hostname !== host.replace(/:\d+$/, "").toLowerCase()) return false;
  lastWellFormedHost = host;
  return true;
}
