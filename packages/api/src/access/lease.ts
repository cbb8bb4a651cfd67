/**
 * An `AdmittedRequest` describes an API request that has passed the access check. It tells the route who is calling,
 * and signals when the route's work should stop.
 */
import type { Caller } from "../rights.ts";

/** The response or the connection that a request's work depends on. Destroying it stops that work. */
export interface RequestHandle {
  readonly destroyed: boolean;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export interface AdmittedRequest {
  readonly caller: Caller;
  /** The key under which the caller's use of shared limits is counted: its credential's id, or else its address. */
  readonly share: string;
  /** Whether the caller's SQL may read the table of tokens. */
  readonly mayReadSecrets: boolean;
  /** The caller's address, for the event log. */
  readonly from?: string | undefined;
  /** The header with which a CLI command labels all its writes, so that the event log shows them as one event. */
  readonly operation?: string | undefined;
  /** Aborts when the response is complete, the client has disconnected, or the credential has become invalid. */
  readonly signal: AbortSignal;
}

/** The signal is created lazily, because most requests never use it, and it costs more than admitting a request. */
export function createAdmittedRequest(
  handle: RequestHandle | undefined,
  fields: Omit<AdmittedRequest, "signal">,
): AdmittedRequest {
  let cachedController: AbortController | undefined;
  return {
    ...fields,
    get signal() {
      if (cachedController !== undefined) return cachedController.signal;
      const controller = new AbortController();
      cachedController = controller;
      if (handle?.destroyed === true) controller.abort();
      else handle?.once("close", () => controller.abort());
      return controller.signal;
    },
  };
}
