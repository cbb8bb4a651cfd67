/** Runs a drill in a process with low priority. */
import { answerOnce, systemNow } from "@patina/system";
import { openStore } from "../store/open-store.js";
import { drill } from "./drill.js";
import type { DrillRequest } from "./drill-runner.js";

answerOnce(async ({ store, keyFile, ...request }: DrillRequest) => {
  const objects = await openStore({ store, keyFile }, { isForAgent: true });
  return drill({ ...request, objects, monotonicMs: () => systemNow().monotonicMs });
});
