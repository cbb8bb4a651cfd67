/**
 * Tells `patina join` whether the host's registrar can read its sources. The answer comes from the registrar, through
 * its agent, because the registrar's unit has other permissions and variables than the command.
 */
import type { PatinaClient } from "@patina/api/client";
import { printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { waitUntil } from "@patina/operator";
import { monotonicMs } from "@patina/system";

/** A registrar needs a moment to start, and then reports every two seconds. */
const REPORTS_WITHIN_MS = 8000;

type Reads = Answer<typeof API.listRegistrarSources>["sources"];

/** Returns a sentence for each of `sources` that the registrar cannot read, or has not reported on. Never throws. */
export async function registrarTroubles(agent: PatinaClient, sources: readonly string[]): Promise<string[]> {
  const startMs = monotonicMs();
  let reads: Reads | undefined;
  const unreported = (): string[] => sources.filter((name) => reads?.some(({ source }) => source === name) === false);
  await waitUntil(async () => {
    const waitedSeconds = (monotonicMs() - startMs) / 1000;
    // The agent may be configured with another socket.
    const answer = await agent.call(API.listRegistrarSources).catch(() => undefined);
    // An older report may come from a previous registrar, with other flags. Ages are rounded to either side.
    reads = answer?.sources.filter((it) => sources.includes(it.source) && it.age_seconds + 1 <= waitedSeconds);
    return unreported().length === 0;
  }, REPORTS_WITHIN_MS);
  return [
    ...(reads ?? []).flatMap(({ error }) => (error === undefined ? [] : `The registrar ${printable(error)}.`)),
    ...unreported().map((source) => `The registrar has not reported on its ${source} source yet.`),
  ];
}
