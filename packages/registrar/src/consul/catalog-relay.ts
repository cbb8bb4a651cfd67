/** Where the registrar gets its answers for clients that also look services up. */
import { type PatinaClient, trustingFetch } from "@patina/api/client";
import { AppError } from "@patina/base";
import { relayed, type RelayedAnswer } from "@patina/consul-protocol";
import { API } from "@patina/contract";

export type CatalogRelay = (request: Request) => Promise<RelayedAnswer>;

/** After these times the client gets status 500. A blocking query takes up to ten minutes and a sixteenth. */
const ANSWER_WITHIN_MS = 10_000;
const BLOCKING_WITHIN_MS = 660_000;

/** Asks with the registrar's own credential, since the programs of a host have none for Consul's local agent either. */
export function ownAgent(client: PatinaClient): CatalogRelay {
  return async ({ url, signal }) => {
    const { pathname, searchParams } = new URL(url);
    searchParams.delete("token");
    const request = `${pathname}?${searchParams.toString()}`;
    const timeoutMs = searchParams.has("index") ? BLOCKING_WITHIN_MS : ANSWER_WITHIN_MS;
    return client.call(API.relayConsul, { query: { request }, signal, timeoutMs });
  };
}

/** Asks the `[consul]` listener of any agent, with the caller's token. Throws `bad-request`. */
export function consulListener(base: string): CatalogRelay {
  if (!/^https?:\/\//.test(base)) throw new AppError("bad-request", `--consul-catalog ${base} is not a URL`);
  return async ({ url, signal, headers: sent }) => {
    const { pathname, search } = new URL(url);
    const headers = [...sent].filter(([name]) => ["authorization", "x-consul-token"].includes(name));
    return relayed(await trustingFetch(new URL(pathname + search, base).href, { headers, signal }));
  };
}
