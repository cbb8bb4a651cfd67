/**
 * Sends one request of an HTTP health check, without following redirects. It tolerates malformed responses as Consul's
 * client does, so that a service which is healthy in Consul is healthy in Patina too.
 */
import { once } from "node:events";
import { type ClientRequest, type IncomingMessage, request as plainRequest } from "node:http";
import { Agent, type RequestOptions, request as secureRequest } from "node:https";
import type { Socket } from "node:net";
import { forFirstRequest } from "@patina/system";
import { tlsNameOptions } from "../tls-name.ts";
import { type Attempt, dial, trustOf } from "./connection.ts";

const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };
/** If a response has longer headers, only this much of them is examined. */
const HEAD_BYTES_MAX = 64 << 10;
const STATUS_LINE = /^HTTP\/\d\.\d +(\d{3})(?: ([^\r\n]*))?\r?\n/;
/** Matches informational responses, such as `100 Continue`, that precede the real one. */
const INTERIM_HEADS = /^(?:HTTP\/\d\.\d +1\d\d[^]*?\n\r?\n)+/;

interface Reply {
  readonly code: number;
  readonly phrase: string;
  readonly location: string | undefined;
  /** Undefined if Node's parser has rejected the response. */
  readonly body: IncomingMessage | undefined;
}

export interface CheckRequest {
  readonly url: URL;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Starts TLS on the request's `socket`, and closes the connection after the response. */
class OneRequestAgent extends Agent {
  override createConnection(options: RequestOptions): Socket {
    return forFirstRequest(super.createConnection(options) as Socket);
  }
}

export async function sendRequest(attempt: Attempt, checkRequest: CheckRequest): Promise<Reply> {
  const { check, signal } = attempt;
  const { url, method, body } = checkRequest;
  const headers = {
    ...encodedHeaders(checkRequest),
    ...(body === "" ? {} : { "content-length": Buffer.byteLength(body) }),
  };
  const defaultPort = DEFAULT_PORTS[url.protocol];
  if (defaultPort === undefined) throw new Error(`${url.protocol} is not HTTP`);
  const socket = await dial(attempt, url.hostname.replace(/^\[|\]$/g, ""), Number(url.port || defaultPort));
  // A check uses its connection once and forwards nothing, so the lenient parser is safe.
  const options = { method, headers, signal, defaultPort, insecureHTTPParser: true, maxHeaderSize: HEAD_BYTES_MAX };
  const tls = { socket, ...(check.tlsName ? tlsNameOptions(check.tlsName) : {}) };
  // Unless `servername` is set, Node's HTTPS agent takes the TLS name from the `Host` header.
  const request =
    url.protocol === "https:"
      ? secureRequest(url, { ...options, ...tls, ...trustOf(check), agent: new OneRequestAgent() })
      : plainRequest(url, { ...options, createConnection: () => forFirstRequest(socket) });
  request.on("error", () => undefined).end(Buffer.from(body)); // Closing the connection raises an error.
  return replyTo(request);
}

/**
 * Node writes each character of a header as one byte, and rejects those outside Latin-1, so such a value is spelt as its
 * UTF-8 bytes. Other values keep the encoding that releases up to 0.6.0 gave them: UTF-8 with a body, and else Latin-1.
 */
function encodedHeaders({ headers, body }: CheckRequest): Record<string, string> {
  const encode = (value: string): string =>
    body !== "" || /[\u{100}-\u{10FFFF}]/u.test(value) ? Buffer.from(value).toString("latin1") : value;
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, encode(value)]));
}

/**
 * Awaits the response. Even Node's lenient parser rejects some that Consul accepts, such as one with two Content-Length
 * headers. In that case the status line is read from the raw bytes.
 */
async function replyTo(request: ClientRequest): Promise<Reply> {
  let head = "";
  request.once("socket", (socket) =>
    socket.prependListener("data", (bytes: Buffer) => {
      if (head.length < HEAD_BYTES_MAX) head += bytes.toString("latin1");
    }),
  );
  try {
    const [body] = (await once(request, "response")) as [IncomingMessage];
    return { code: body.statusCode ?? 0, phrase: body.statusMessage ?? "", location: body.headers.location, body };
  } catch (thrown) {
    head = head.replace(INTERIM_HEADS, "");
    const [, code, phrase = ""] = STATUS_LINE.exec(head) ?? [];
    // The error codes of Node's HTTP parser start with `HPE_`. Any other error still fails the check.
    if (code === undefined || (thrown as NodeJS.ErrnoException).code?.startsWith("HPE_") !== true) throw thrown;
    return { code: Number(code), phrase, location: /^location: *(\S+)/im.exec(head)?.[1], body: undefined };
  }
}
