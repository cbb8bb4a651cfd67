/**
 * The fast path of the HTTP server. The most frequent request, the lookup of an app, is served from memory, so the web
 * framework (Hono) would account for most of its cost. A _direct route_ therefore sees each simple GET first, and can
 * respond without the framework. Anything unusual, including every error, falls back to the normal route.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { destroyOnError } from "./port.js";

export interface DirectAnswer {
  readonly status: number;
  readonly json: string;
  /**
   * The length of `json` in UTF-8. It is cached with the response, because computing it would take half as long as
   * sending.
   */
  readonly bytes: number;
  /** Additional headers, as alternating names and values. */
  readonly headers?: readonly string[];
}

/**
 * A response that is not ready yet. The function either calls `send` once, or throws to leave the request to the normal
 * route.
 */
type LaterAnswer = (send: (answer: DirectAnswer) => void) => void;

/** Gets a GET's path and query as sent. Returns undefined or throws to leave the request to the normal route. */
export type DirectRoute = (url: string, request: IncomingMessage) => DirectAnswer | LaterAnswer | undefined;

type Listener = (request: IncomingMessage, response: ServerResponse) => void;
type Framework = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/**
 * Returns a request listener that tries the direct route first, for callers that pass `isReader`. The responses equal
 * the framework's, except for the order of headers.
 */
export function withFastPath(
  direct: DirectRoute,
  framework: Framework,
  isReader: (request: IncomingMessage) => boolean = () => true,
): Listener {
  return (request, response) => {
    const isDirect = isPlain(request) && isReader(request);
    if (!isDirect || !attempt(direct, request, response)) void framework(request, response);
  };
}

/**
 * Node sends the headers and the body as one string if it knows the length in advance, and both have the same encoding.
 * A body that is all ASCII is therefore sent as latin1, like the headers.
 */
function send(response: ServerResponse, { status, json, bytes, headers = [] }: DirectAnswer): void {
  if (status === 304) return void response.writeHead(status, [...headers]).end();
  response.writeHead(status, ["Content-Type", "application/json", "Content-Length", String(bytes), ...headers]);
  response.end(json, bytes === json.length ? "latin1" : "utf8");
}

/** Headers that announce a body. */
const BODY_HEADERS = ["content-length", "transfer-encoding"];

/**
 * True for a GET that has no body, no malformed `Host` and no repeated header, which the normal route might read
 * differently. Reads the raw headers, because creating an object of them would take a tenth of the request's time.
 */
function isPlain({ method, httpVersion, rawHeaders }: IncomingMessage): boolean {
  if (method !== "GET" || httpVersion !== "1.1") return false;
  const names = new Set<string>();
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

/** Tries the direct route. Returns false if the request is left to the normal route. */
function attempt(direct: DirectRoute, request: IncomingMessage, response: ServerResponse): boolean {
  let answer: ReturnType<DirectRoute>;
  try {
    answer = direct(request.url ?? "/", request);
    if (typeof answer === "function") {
      // A pipelined request has no socket yet. The normal route limits how many of those may wait.
      if (response.socket === null) return false;
      answer((later) => destroyOnError(request.socket, () => send(response, later)));
      return true;
    }
  } catch {
    return false; // The normal route fails the same way, and reports the error.
  }
  if (answer !== undefined) send(response, answer);
  return answer !== undefined;
}
