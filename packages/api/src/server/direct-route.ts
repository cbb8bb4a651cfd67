/**
 * The fast path of the HTTP server. The most frequent request, the lookup of an app, is served from memory, so the web
 * framework (Hono) would account for most of its cost. A _direct route_ therefore sees each simple GET first, and can
 * respond without the framework. Anything unusual, including every error, falls back to the normal route.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { destroyOnError } from "./port.ts";
import { isSimpleGet } from "./simple-get.ts";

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
 * Returns a request listener that tries the direct route first. That route skips the framework's access check, so
 * `isReader` must confirm that the caller may look up every app. Both paths respond alike, except for header order.
 */
export function withFastPath(
  direct: DirectRoute,
  framework: Framework,
  isReader: (request: IncomingMessage) => boolean = () => true,
): Listener {
  return (request, response) => {
    const isDirect = isSimpleGet(request) && isReader(request);
    if (!isDirect || !tryDirectRoute(direct, request, response)) void framework(request, response);
  };
}

/** Tries the direct route. Returns false if the request is left to the normal route. */
function tryDirectRoute(direct: DirectRoute, request: IncomingMessage, response: ServerResponse): boolean {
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

/**
 * Node sends the headers and the body as one string if it knows the length in advance, and both have the same encoding.
 * A body that is all ASCII is therefore sent as latin1, like the headers.
 */
function send(response: ServerResponse, { status, json, bytes, headers = [] }: DirectAnswer): void {
  if (status === 304) return void response.writeHead(status, [...headers]).end();
  response.writeHead(status, ["Content-Type", "application/json", "Content-Length", String(bytes), ...headers]);
  const isAscii = bytes === json.length;
  response.end(json, isAscii ? "latin1" : "utf8");
}
