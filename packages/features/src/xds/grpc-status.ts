/**
 * Ends a gRPC stream of the xDS listener. A gRPC response has HTTP status 200 even if the call fails, and reports its
 * real outcome in the trailers `grpc-status` and `grpc-message`.
 */
import type { ServerHttp2Stream } from "node:http2";
import { type AppError, ERRORS } from "@patina/base";

export const HEAD = { ":status": 200, "content-type": "application/grpc" };
/**
 * Maps HTTP status codes to gRPC's INVALID_ARGUMENT (3), UNAUTHENTICATED (16), PERMISSION_DENIED (7) and
 * RESOURCE_EXHAUSTED (8).
 */
const STATUS: Readonly<Record<number, number>> = { 400: 3, 401: 16, 403: 7, 413: 8, 429: 8 };
const UNAVAILABLE = 14;

export function refuse(stream: ServerHttp2Stream, { code, message, hint }: AppError): void {
  // gRPC wants `%` and everything but printable ASCII percent-encoded. Passing the text through a buffer first replaces
  // unpaired surrogates, on which `encodeURIComponent` would throw.
  const text = Buffer.from(`${code}: ${message}${hint === undefined ? "" : `. ${hint}`}`).toString();
  const status = String(STATUS[ERRORS[code].http] ?? UNAVAILABLE);
  finish(stream, { "grpc-status": status, "grpc-message": text.replaceAll(/[^ -$&-~]+/g, encodeURIComponent) });
}

export function finish(stream: ServerHttp2Stream, trailers: Readonly<Record<string, string>>): void {
  if (!stream.writable || stream.closed) return;
  if (!stream.headersSent) stream.respond(HEAD, { waitForTrailers: true });
  stream.once("wantTrailers", () => {
    stream.sendTrailers(trailers);
    // Close the stream once Node has sent the trailers, or a client that never closes its side would keep it open.
    setImmediate(() => stream.close());
  });
  stream.resume().end();
}
