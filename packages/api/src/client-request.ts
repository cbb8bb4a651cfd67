/**
 * Sends one HTTP request with `node:http`, for the API client of commands and agents. Node's `fetch`, and even its
 * `Response` class, take longer to load than a short command takes to run. This file therefore imitates `fetch`, and
 * returns a `LightResponse`, which has only the members of `Response` that the client reads.
 */
import { type IncomingMessage, request } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { NotSent } from "@patina/client/transport";
import type { Connections, Target } from "./client-connections.ts";
import { LightResponse } from "./client-response.ts";

export interface OutgoingRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal: AbortSignal | undefined;
  /** A Unix socket to connect to, instead of the URL's host. */
  readonly socketPath?: string | undefined;
}

/**
 * Sends a request, and follows no redirects. Like `fetch`, it throws the signal's reason if it is aborted, and
 * otherwise an error whose `cause` says what failed. That error is a `NotSent` if the request has certainly not been
 * sent.
 */
export async function send(agent: Connections, url: string, outgoing: OutgoingRequest): Promise<LightResponse> {
  const { method, headers, body, signal, socketPath } = outgoing;
  signal?.throwIfAborted();
  const { protocol, host, hostname, port, pathname, search } = new URL(url);
  if (!/^https?:$/.test(protocol)) throw new NotSent("fetch failed", { cause: new Error("unknown scheme") });
  const target: Target = {
    ...(socketPath === undefined ? {} : { socketPath }),
    host: hostname.replace(/^\[|]$/g, ""), // An IPv6 address loses its brackets.
    port: port || (protocol === "https:" ? 443 : 80),
    path: pathname + search,
    method,
    headers: { host, ...framingHeader(body), ...headers },
    agent,
    isAbandoned: () => signal?.aborted === true,
  };
  return new Promise((resolve, reject) => {
    let answer: IncomingMessage | undefined;
    const httpRequest = request(target, (incoming) => {
      answer = incoming;
      resolve(new LightResponse(incoming, signal));
    });
    // The pool assigns a socket only once it has connected, so a request without a socket has not been sent.
    const fail = (cause: unknown): void => {
      const isUnsent = httpRequest.socket === null;
      reject(isUnsent ? new NotSent("fetch failed", { cause }) : new Error("fetch failed", { cause }));
    };
    const abort = (): void => {
      reject(signal?.reason as Error);
      (answer ?? httpRequest).destroy();
    };
    signal?.addEventListener("abort", abort, { once: true });
    httpRequest.on("error", fail).once("close", () => {
      signal?.removeEventListener("abort", abort);
      // After status 101, Node reports neither a response nor an error.
      if (answer === undefined) fail(new Error("the connection closed without an answer"));
    });
    if (body === undefined || body instanceof Uint8Array) httpRequest.end(body);
    else pipeline(Readable.from(body), httpRequest).catch(fail);
  });
}

/** Says where the body ends. Without this header, Node would send a DELETE's body as the start of another request. */
function framingHeader(body: OutgoingRequest["body"]): Record<string, string | number> | undefined {
  if (body === undefined) return undefined;
  return body instanceof Uint8Array ? { "content-length": body.length } : { "transfer-encoding": "chunked" };
}
