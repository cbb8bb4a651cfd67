/**
 * Converts a request of Node's HTTP server into an `ApiRequest`, which has the headers, addresses and certificate that
 * the access guard checks. In both functions, `anonymous` is the permission that the listener gives to callers without
 * a credential.
 */
import type { X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import { OPERATION_HEADER } from "@patina/contract";
import type { ApiRequest } from "./api-request.ts";
import type { RequestHandle } from "./lease.ts";
import type { Level } from "../rights.ts";

/**
 * Converts any request. `held` is the response, or the connection after an upgrade. The guard destroys `held` if the
 * caller's credential becomes invalid.
 */
export function apiRequestOf(request: IncomingMessage, anonymous: Level | undefined, held: RequestHandle): ApiRequest {
  const { method = "GET", url = "/", headers, socket } = request;
  const { host, origin, authorization } = headers;
  return {
    method,
    url,
    host,
    origin,
    userAgent: headers["user-agent"],
    authorization,
    certificate: certificateOf(socket),
    operation: headers[OPERATION_HEADER]?.toString(),
    from: socket.remoteAddress,
    to: socket.localAddress,
    anonymous,
    socket,
    held,
  };
}

/**
 * Converts a request for the fast path of lookups. This function scans the raw headers, because building Node's
 * `headers` object would take a tenth of a lookup's time. The scan need not handle repeated headers, because a request
 * with a repeated header never takes the fast path.
 */
export function quickRequestOf({ rawHeaders, socket }: IncomingMessage, anonymous: Level | undefined): ApiRequest {
  const headers: Record<string, string | undefined> = {};
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? "";
    // Skip most headers by length. Only `host` (4), `origin` (6), `user-agent` (10) and `authorization` (13) matter.
    if (name.length === 4 || name.length === 6 || name.length === 10 || name.length === 13) {
      headers[name.toLowerCase()] = rawHeaders[i + 1];
    }
  }
  const { host, origin, authorization } = headers;
  const from = socket.remoteAddress;
  const to = socket.localAddress;
  const userAgent = headers["user-agent"];
  const certificate = certificateOf(socket);
  // The fast path asks the guard only whether the caller may look up every app. That check reads neither `url` nor
  // `held`, so `url` stays empty and `held` is omitted.
  return { method: "GET", url: "", host, origin, userAgent, authorization, certificate, from, to, anonymous, socket };
}

function certificateOf(socket: IncomingMessage["socket"]): X509Certificate | undefined {
  return socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
}
