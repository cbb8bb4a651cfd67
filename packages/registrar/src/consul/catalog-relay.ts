/**
 * With `--consul`, the registrar takes the place of a host's Consul agent, so clients also send it their service
 * lookups. The registrar knows only its own worker's services, so it forwards those requests. They go either to the
 * worker's Patina agent, or to the listener that `--consul-catalog` names.
 */
import { type PatinaClient, trustingFetch } from "@patina/api/client";
import { AppError } from "@patina/base";
import { toRelayedAnswer, type RelayedAnswer } from "@patina/consul-protocol";
import { API } from "@patina/contract";

export type CatalogRelay = (request: Request) => Promise<RelayedAnswer>;

/**
 * After these timeouts the client gets status 500. A blocking query can wait for ten minutes, plus a sixteenth of that
 * as jitter.
 */
const ANSWER_WITHIN_MS = 10_000;
const BLOCKING_WITHIN_MS = 660_000;

/**
 * Forwards lookups to the worker's agent with the registrar's own credential, because clients of a local Consul agent
 * usually have none.
 */
export function relayToOwnAgent(client: PatinaClient): CatalogRelay {
  return async ({ url, signal }) => {
    const { pathname, searchParams } = new URL(url);
    searchParams.delete("token");
    const request = `${pathname}?${searchParams.toString()}`;
    // The parameter `index` makes the request a blocking query.
    const timeoutMs = searchParams.has("index") ? BLOCKING_WITHIN_MS : ANSWER_WITHIN_MS;
    return client.call(API.relayConsul, { query: { request }, signal, timeoutMs });
  };
}

/**
 * Forwards lookups to an agent's `[consul]` listener with the client's token. Throws `bad-request` if `base` is not a
 * URL.
 */
export function relayToConsulListener(base: string): CatalogRelay {
  if (!/^https?:\/\//.test(base)) throw new AppError("bad-request", `--consul-catalog ${base} is not a URL`);
  return async ({ url, signal, headers: sent }) => {
    const { pathname, search } = new URL(url);
    const headers = [...sent].filter(([name]) => ["authorization", "x-consul-token"].includes(name));
    return toRelayedAnswer(await trustingFetch(new URL(pathname + search, base).href, { headers, signal }));
  };
}
