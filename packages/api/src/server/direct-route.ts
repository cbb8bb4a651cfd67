/**
 * Answers the most frequent request without the framework, which would be most of the work. Unusual requests return undefined
 * here and go through the normal route.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { endingOnError } from "./port.js";

export interface DirectAnswer {
  readonly status: number;
  readonly json: string;
  /** The length of `json` in UTF-8. Cached answers know it, and computing it would take half the time of sending. */
  readonly bytes: number;
  /** Names and values in turn. */
  readonly headers?: readonly string[];
}

/** An answer that has to wait for something. It throws to leave the request to the normal route, or else calls `send` once. */
type LaterAnswer = (send: (answer: DirectAnswer) => void) => void;

/** Gets a GET's path and query as sent. Returns undefined or throws to leave the request to the normal route. */
export type DirectRoute = (url: string, request: IncomingMessage) => DirectAnswer | LaterAnswer | undefined;

type Listener = (request: IncomingMessage, response: ServerResponse) => void;
type Framework = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/**
 * Tries the direct route first, for callers that may read. Its answers equal the framework's, except for the order of headers.
 */
export function inFront(
  direct: DirectRoute,
  framework: Framework,
  isReader: (request: IncomingMessage) => boolean = () => true,
): Listener {
  return (request, response) => {
    const isDirect = isPlain(request) && isReader(request);
    if (!isDirect || !attempt(direct, request, response)) void framework(request, response);
  };
}

/** Headers and body are sent as one string, which needs the length in advance, and the same encoding. */
function send(response: ServerResponse, { status, json, bytes, headers = [] }: DirectAnswer): void {
  if (status === 304) return void response.writeHead(status, [...headers]).end();
  response.writeHead(status, ["Content-Type", "application/json", "Content-Length", String(bytes), ...headers]);
  response.end(json, bytes === json.length ? "latin1" : "utf8");
}

/** Headers that announce a body. */
const OF_A_BODY = ["content-length", "transfer-encoding"];

/**
 * True for a GET without a body. Reads the raw headers, because creating an object of them would take a tenth of the request's
 * time.
 */
function isPlain({ method, httpVersion, rawHeaders }: IncomingMessage): boolean {
  if (method !== "GET" || httpVersion !== "1.1") return false;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? "";
    if (OF_A_BODY.some((it) => it.length === name.length && it === name.toLowerCase())) return false;
  }
  return true;
}

/** False if the request is left to the normal route. */
function attempt(direct: DirectRoute, request: IncomingMessage, response: ServerResponse): boolean {
  let answer: ReturnType<DirectRoute>;
  try {
    answer = direct(request.url ?? "/", request);
    if (typeof answer === "function") {
      // A pipelined request has no socket yet. The normal route limits how many of those may wait.
      if (response.socket === null) return false;
      answer((later) => endingOnError(request.socket, () => send(response, later)));
      return true;
    }
  } catch {
    return false; // The normal route fails the same way, and reports the error.
  }
  if (answer !== undefined) send(response, answer);
  return answer !== undefined;
}
