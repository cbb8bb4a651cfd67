/** Runs a drill in a thread with low priority. */
import { openCheckpointStore } from "@patina/checkpoint";
import { answer, lowerThreadPriority, newBytes, systemNow } from "@patina/system";
import { drill } from "./drill.js";
import type { DrillRequest } from "./drill-runner.js";

lowerThreadPriority();
answer(async ({ store, keyFile, ...request }: DrillRequest) => {
  const objects = await openCheckpointStore(store, { keyFile, wallMs: () => systemNow().wallMs, entropy: newBytes });
  return drill({ ...request, objects, monotonicMs: () => systemNow().monotonicMs });
});
