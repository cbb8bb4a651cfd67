/**
 * Performs one HTTP health check for the registrar. It imitates Consul's client in its headers, its handling of
 * redirects, and its tolerance of malformed responses, so that a service which is healthy in Consul is healthy in
 * Patina too.
 */
import type { IncomingMessage } from "node:http";
import { type Attempt, within } from "./connection.ts";
import { type CheckRequest, sendRequest } from "./http-request.ts";
import type { Result } from "./tally.ts";

/** A check fails if its redirects need more requests than this. */
const REQUESTS_MAX = 10;
/** A body that the result does not need is still read, within these limits, because servers log a hang-up as an error. */
const DISCARDED_CHARS_MAX = 256 << 10;
const DISCARD_WITHIN_MS = 1000;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const USUAL_HEADERS = { "user-agent": "Consul Health Check", accept: "text/plain, text/*, */*" };
/** These headers are dropped on a redirect to another host. */
const PRIVATE_HEADERS = new Set(["authorization", "www-authenticate", "cookie", "cookie2", "host"]);

export async function probeHttp(attempt: Attempt, target: string): Promise<Result> {
  const { check } = attempt;
  const checkHeaders = Object.entries(check.headers).map(
    ([name, values]) => [name.toLowerCase(), values.join(", ")] as const,
  );
  const headers = { ...USUAL_HEADERS, ...Object.fromEntries(checkHeaders) };
  let checkRequest: CheckRequest = { url: new URL(target), method: check.method, headers, body: check.body };
  for (let count = 0; count < REQUESTS_MAX; count++) {
    const { code, phrase, location, body } = await sendRequest(attempt, checkRequest);
    if (check.redirects === "follow" && REDIRECTS.has(code) && location !== undefined) {
      discard(attempt, body);
      checkRequest = redirected(checkRequest, code, location);
      continue;
    }
    const statusLine = `${code} ${phrase}`.trim();
    if (code >= 200 && code < (check.redirects === "pass" ? 400 : 300)) {
      discard(attempt, body);
      return { status: "passing", output: statusLine };
    }
    const text = body === undefined ? "" : await beginningOf(body, check.outputCharsMax);
    // As in Consul, 429 (Too Many Requests) is only a warning.
    return {
      status: code === 429 ? "warning" : "critical",
      output: text === "" ? statusLine : `${statusLine} Output: ${text}`,
    };
  }
  return { status: "critical", output: `stopped after ${REQUESTS_MAX} redirects` };
}

function redirected(before: CheckRequest, code: number, location: string): CheckRequest {
  const url = new URL(location, before.url);
  const isSameHost = url.hostname === before.url.hostname;
  const headers = Object.entries(before.headers).filter(([name]) => isSameHost || !PRIVATE_HEADERS.has(name));
  // Statuses 307 and 308 repeat the method and the body. Other redirects turn any request except HEAD into a GET.
  const { method, body } = code >= 307 || before.method === "HEAD" ? before : { method: "GET", body: "" };
  return { url, method, body, headers: Object.fromEntries(headers) };
}

function discard({ check, keepOpenFor }: Attempt, body: IncomingMessage | undefined): void {
  if (body === undefined) return;
  // A server that handles one request at a time must be free again for the next probe, or for a redirect's request.
  const withinMs = Math.min(DISCARD_WITHIN_MS, check.intervalMs / 2, check.timeoutMs / 2);
  keepOpenFor(within(withinMs, beginningOf(body, DISCARDED_CHARS_MAX)).then(() => void body.destroy()));
}

async function beginningOf(response: IncomingMessage, charsMax: number): Promise<string> {
  let text = "";
  try {
    for await (const piece of response.setEncoding("utf8")) if ((text += String(piece)).length >= charsMax) break;
  } catch {
    // The status is known, so a body that breaks off changes nothing.
  }
  return text.trim();
}
