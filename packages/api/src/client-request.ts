/**
 * Sends one HTTP request with `node:http`, for the API client of commands and agents. Node's `fetch`, and even its
 * `Response` class, take longer to load than a short command takes to run. This file therefore imitates `fetch`, and
 * returns a `LightResponse`, which has only the members of `Response` that the client reads.
 */
import { type IncomingMessage, request } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { NotSent } from "@patina/client/transport";
import type { Connections, Target } from "./client-connections.js";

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
  // Without a length, Node would send the body of a DELETE as the start of another request.
  const framing =
    body instanceof Uint8Array ? { "content-length": body.length } : body && { "transfer-encoding": "chunked" };
  const target: Target = {
    ...(socketPath === undefined ? {} : { socketPath }),
    host: hostname.replace(/^\[|]$/g, ""),
    port: port || (protocol === "https:" ? 443 : 80),
    path: pathname + search,
    method,
    headers: { host, ...framing, ...headers },
    agent,
    isAbandoned: () => signal?.aborted === true,
  };
  return new Promise((resolve, reject) => {
    const httpRequest = request(target, (incoming) => {
      answer = incoming;
      resolve(new LightResponse(incoming, signal));
    });
    let answer: IncomingMessage | undefined;
    // The pool assigns a socket only once it has connected, so a request without a socket has not been sent.
    const fail = (cause: unknown): void =>
      reject(new (httpRequest.socket === null ? NotSent : Error)("fetch failed", { cause }));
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

export class LightResponse {
  readonly #incoming: IncomingMessage;
  readonly #signal: AbortSignal | undefined;
  #body: ReadableStream<Uint8Array> | undefined;

  constructor(incoming: IncomingMessage, signal: AbortSignal | undefined) {
    this.#incoming = incoming.on("error", () => undefined); // Whoever reads the body gets the error.
    this.#signal = signal;
  }

  get status(): number {
    return this.#incoming.statusCode ?? 502;
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  get headers(): Pick<Headers, "get"> {
    return { get: (name) => this.#incoming.headersDistinct[name.toLowerCase()]?.join(", ") ?? null };
  }

  get body(): ReadableStream<Uint8Array> {
    const chunks = this.#chunks();
    return (this.#body ??= new ReadableStream<Uint8Array>({
      pull: async (controller) => {
        const { done, value } = await chunks.next();
        if (done === true) controller.close();
        else controller.enqueue(value);
      },
      cancel: () => void this.#incoming.destroy(),
    }));
  }

  async text(): Promise<string> {
    const parts: Uint8Array[] = [];
    for await (const chunk of this.#chunks()) parts.push(chunk);
    return Buffer.concat(parts).toString();
  }

  toResponse(): Response {
    const { status } = this;
    const named = Object.entries(this.#incoming.headersDistinct);
    const headers = named.flatMap(([name, values = []]) => values.map((value): [string, string] => [name, value]));
    // `Response` throws if it is given a body with one of these statuses.
    if (![204, 205, 304].includes(status)) return new Response(this.body, { status, headers });
    this.#incoming.resume();
    return new Response(null, { status, headers });
  }

  async *#chunks(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* this.#incoming as AsyncIterable<Uint8Array>;
    } catch (cause) {
      this.#signal?.throwIfAborted(); // The signal's reason is more informative than Node's "aborted".
      throw new Error("the answer broke off", { cause });
    }
  }
}
