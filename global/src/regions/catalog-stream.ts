/** Opens the stream of all machines at one agent of a region. */
import { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import type { CatalogLine } from "@patina/catalog";
import type { RegionState } from "@patina/router";

/** Ends when the region no longer names that agent, which may be cut off from it, or when the region is restored. */
export async function* catalogStream(
  stateOf: () => RegionState | undefined,
  attempt: number,
  signal: AbortSignal,
): AsyncGenerator<CatalogLine, void, void> {
  const apis = stateOf()?.apis ?? [];
  const api = apis[attempt % apis.length];
  if (api === undefined) throw new AppError("region-unreachable", "it has not published anything yet");
  let generation = 0;
  for await (const line of new PatinaClient(api).events("/v1/catalog", {
    timeoutMs: 0,
    signal,
  }) as AsyncIterable<CatalogLine>) {
    generation = line.generation ?? generation;
    const state = stateOf();
    if (state === undefined || generation < state.generation || !state.apis.includes(api)) return;
    yield line;
  }
}
