/** Explains an app from what one worker knows, in the form of a router's explanation. */
import type { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";

/** The worker stands in the place of the router. It has no index, and it can explain only its own region's machines. */
export async function explainAtWorker(worker: PatinaClient, app: string): Promise<Answer<typeof API.explain>> {
  const [says, { result, complete, missing, regions }] = await Promise.all([
    worker.call(API.explainInRegion, { path: { app } }),
    worker.call(API.getPlacement, { path: { app }, query: { everywhere: true } }),
  ]);
  const { region, generation, node, synced, peers } = says;
  const asks = [...new Set([region, ...regions.map((it) => it.region)])];
  // There is no heartbeat to judge: the region's worker has just answered.
  const contact = { grade: "fresh", ageMs: 0, rttMs: null, circuit: "closed" } as const;
  return {
    app,
    verdict: { result, complete, missing },
    router: { node, synced, peers, index: [], map: [], asks, quarantine: [] },
    regions: [{ region, generation, ...contact, says }],
  };
}
