/**
 * Every API request passes an access check (the "guard") before its route runs. These types are that check's input: who
 * sent the request and to which address (`ApiRequest`), and which permission it needs (`RequestedAccess`).
 */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import type { RequestHandle } from "./lease.ts";
import type { Level, Need } from "../rights.ts";

/** The prefix with which a listener for both IPv4 and IPv6 reports an IPv4 address. */
export const IPV4_MAPPED_PREFIX = /^::ffff:/;

export interface ApiRequest {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  readonly host: string | undefined;
  readonly origin: string | undefined;
  readonly userAgent: string | undefined;
  readonly authorization: string | undefined;
  readonly certificate: X509Certificate | undefined;
  /** The header that groups several requests into one entry of the event log. */
  readonly operation?: string | undefined;
  /** The client's IP address (`from`) and this agent's (`to`). Both are undefined for a Unix socket. */
  readonly from: string | undefined;
  readonly to: string | undefined;
  /** What callers without a credential may do at the listener that took the request. */
  readonly anonymous: Level | undefined;
  /** The connection on which the request arrived. */
  readonly socket?: Socket | undefined;
  /** The response or connection to destroy if the credential becomes invalid while the request is running. */
  readonly held?: RequestHandle | undefined;
}

/** The access that a request needs. */
export interface RequestedAccess extends Need {
  /** The method and route, such as `GET /readyz`. Operators see it in the list of callers that lack a permission. */
  readonly route: string;
  /** Set if the listener requires credentials even if the setting `api.access` does not enforce them. */
  readonly isStrict?: boolean;
}
