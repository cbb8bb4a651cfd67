/**
 * Responds to requests that never reach a route, such as a rejected WebSocket upgrade or a request with oversized
 * headers. These responses have the same JSON format as the errors of routes, because they are the only explanation
 * that the client gets. A request that is invalid HTTP, or that times out, gets at most a status without a body.
 */
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { RequestError } from "@hono/node-server";
import { AppError } from "@patina/base";
import { problemResponse } from "../problem.ts";

/**
 * How long a rejected client may keep sending. Closing a connection that has unread bytes would reset it, and the
 * client would lose the response.
 */
const LINGER_MS = 1000;
const TIMED_OUT = "ERR_HTTP_REQUEST_TIMEOUT";

const refused = new WeakSet<Socket>();

/** Sends the error and closes the connection. */
export async function refuse(thrown: unknown, stream: Socket, overrides: { status?: number } = {}): Promise<void> {
  refused.add(stream);
  const problem = problemResponse(thrown, overrides);
  const body = await problem.text();
  const headers = [...problem.headers].map(([name, value]) => `${name}: ${value}\r\n`).join("");
  const length = `connection: close\r\ncontent-length: ${Buffer.byteLength(body)}\r\n`;
  const head = `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status] ?? "Refused"}\r\n${headers}${length}\r\n`;
  stream.end(head + body);
  setTimeout(() => stream.destroy(), LINGER_MS).unref();
}

export function refuseLargeHeaders(stream: Socket, headerBytesMax: number): void {
  if (refused.has(stream)) return;
  const message = `the path and the headers have more than ${headerBytesMax} bytes`;
  void refuse(new AppError("headers-too-large", message, { hint: "Send long values in the body." }), stream);
}

/** Hono's server rejects a path or a `Host` that a proxy might read differently, and would send an empty body. */
export function responseToUnrouted(thrown: unknown): Response {
  if (!(thrown instanceof RequestError)) return problemResponse(thrown);
  const hint =
    "Send a Host of the form NAME:PORT, and a path without backslashes or percent-encoded . and .. segments.";
  return problemResponse(new AppError("bad-request", `the request's URL is invalid: ${thrown.message}`, { hint }));
}

/**
 * Handles an error of Node's HTTP parser. The parser reports each further piece of a rejected request again, so those
 * are ignored.
 */
export function refuseUnreadable({ code = "" }: NodeJS.ErrnoException, stream: Socket, headerBytesMax: number): void {
  if (refused.has(stream)) return;
  if (stream.writable && code === "HPE_HEADER_OVERFLOW") return refuseLargeHeaders(stream, headerBytesMax);
  // If anything has been written to the connection, another response may be in progress, and a status line would
  // corrupt it.
  if (stream.writable && stream.bytesWritten === 0 && (code.startsWith("HPE_") || code === TIMED_OUT)) {
    const status = code === TIMED_OUT ? 408 : 400;
    stream.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`);
  }
  stream.destroy();
}
