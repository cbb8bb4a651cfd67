/** Runs a drill in a process with low priority. */
import { openCheckpointStore } from "@patina/checkpoint";
import { answerOnce, newBytes, systemNow } from "@patina/system";
import { drill } from "./drill.js";
import type { DrillRequest } from "./drill-runner.js";

answerOnce(async ({ store, keyFile, ...request }: DrillRequest) => {
  const objects = await openCheckpointStore(store, { keyFile, wallMs: () => systemNow().wallMs, entropy: newBytes });
  return drill({ ...request, objects, monotonicMs: () => systemNow().monotonicMs });
});
