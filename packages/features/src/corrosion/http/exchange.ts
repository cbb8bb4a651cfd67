/**
 * Defines `Exchange`, which wraps one request to the Corrosion-compatible API and its response. Routes use it to read
 * parameters and the body, and to send or stream the response, without caring whether the client speaks HTTP/1.1 or
 * HTTP/2. A route rejects a request by throwing an `HttpError`.
 */
import { once } from "node:events";
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import type { AdmittedRequest } from "@patina/api";
import { must } from "@patina/base";
import type { Caller, CorrosionLimits } from "../ports.ts";

export interface Request extends Readable {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
}

export interface Response extends Writable {
  readonly headersSent: boolean;
  setHeader(name: string, value: string): unknown;
  writeHead(status: number, headers: OutgoingHttpHeaders): unknown;
  flushHeaders?(): void;
}

export const JSON_TYPE = { "content-type": "application/json" };

/** An error that carries a complete HTTP response, with the message as its body. The default type is plain text. */
export class HttpError extends Error {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;

  constructor(
    status: number,
    body: string,
    headers: OutgoingHttpHeaders = { "content-type": "text/plain; charset=utf-8" },
  ) {
    super(body);
    this.status = status;
    this.headers = headers;
  }
}

/** Builds an `{"error": …}` response. It has no content type by default, like most of Corrosion's errors. */
export function jsonHttpError(status: number, error: string, headers: OutgoingHttpHeaders = {}): HttpError {
  return new HttpError(status, JSON.stringify({ error }), headers);
}

export const overloaded = (): HttpError => new HttpError(503, "max concurrency limit reached");

/** Collects what the agent needs to authenticate a request. */
function describeCaller({ method = "GET", url = "/", headers, socket }: Request, response: Response): Caller {
  return {
    method,
    url,
    host: headers.host ?? headers[":authority"]?.toString(), // HTTP/2 sends the host as `:authority`.
    origin: headers.origin,
    userAgent: headers["user-agent"],
    authorization: headers.authorization,
    from: socket.remoteAddress,
    to: socket.localAddress,
    socket,
    // The agent destroys this response if the credential becomes invalid during the request.
    held: response,
  };
}

export class Exchange {
  readonly caller: Caller;
  readonly path: string;
  readonly response: Response;
  /** Aborts if the client disconnects before the response is complete. */
  readonly disconnected: AbortSignal;
  readonly #request: Request;
  #lease: AdmittedRequest | undefined;
  readonly #query: URLSearchParams;

  constructor(request: Request, response: Response) {
    const { url = "/" } = request;
    this.caller = describeCaller(request, response);
    this.path = url.split("?", 1)[0] ?? "/";
    this.#query = new URLSearchParams(url.slice(this.path.length));
    this.#request = request;
    this.response = response;
    const disconnected = new AbortController();
    this.disconnected = disconnected.signal;
    response.on("error", () => disconnected.abort());
    response.once("close", () => {
      if (!response.writableEnded) disconnected.abort();
    });
  }

  /** The authenticated caller's access for this request. It is always set before a route runs. */
  get lease(): AdmittedRequest {
    return must(this.#lease, "the request was admitted");
  }

  set lease(lease: AdmittedRequest) {
    this.#lease = lease;
  }

  /** Returns a numeric URL parameter, or undefined if it is absent. */
  number(name: string, form = /^\d{1,20}$/): number | undefined {
    const text = this.#query.get(name);
    if (text === null) return undefined;
    if (form.test(text)) return Number(text);
    throw new HttpError(400, `Failed to deserialize query string: ${name}: invalid digit found in string`);
  }

  flag(name: string): boolean {
    const text = this.#query.get(name) ?? "false";
    if (text === "true" || text === "false") return text === "true";
    throw new HttpError(
      400,
      `Failed to deserialize query string: ${name}: provided string was not \`true\` or \`false\``,
    );
  }

  /** Reads the whole body. `arriving` is a shared counter of the bytes buffered for all unfinished request bodies. */
  async body(limits: CorrosionLimits, arriving: { bytes: number }): Promise<Buffer> {
    if (!/^application\/([\w.-]+\+)?json\s*(;|$)/i.test(this.#request.headers["content-type"] ?? "")) {
      throw new HttpError(415, "Expected request with `Content-Type: application/json`");
    }
    const pieces: Buffer[] = [];
    let bytes = 0;
    const timeout = setTimeout(() => this.response.destroy(), limits.silentMs);
    try {
      for await (const piece of this.#request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        bytes += piece.length;
        arriving.bytes += piece.length;
        if (bytes > limits.bodyBytesMax)
          throw new HttpError(413, `The body has more than ${limits.bodyBytesMax} bytes: send several requests`);
        if (arriving.bytes > limits.arrivingBytesMax) throw overloaded();
        pieces.push(piece);
      }
      return Buffer.concat(pieces);
    } finally {
      clearTimeout(timeout);
      arriving.bytes -= bytes;
    }
  }

  answer(status: number, body: string, headers: OutgoingHttpHeaders = JSON_TYPE): void {
    this.begin({ ...headers, "content-length": Buffer.byteLength(body) }, status);
    this.response.end(body);
  }

  /** Starts the response. A stream's headers are flushed at once, because its first line may take a long time. */
  begin(headers: OutgoingHttpHeaders, status = 200): void {
    this.disconnected.throwIfAborted();
    // Discard any part of the request's body that has not been read.
    this.#request.resume();
    this.response.writeHead(status, headers);
    if (headers["content-length"] === undefined) this.response.flushHeaders?.();
  }

  /** Writes part of a streamed response, and waits if the client is slow. Throws if the client has disconnected. */
  async write(text: string): Promise<void> {
    this.disconnected.throwIfAborted();
    if (!this.response.write(text)) await once(this.response, "drain", { signal: this.disconnected });
  }
}
