/**
 * The entry point of the low-priority child process in which `DrillRunner` runs one test restore (a "drill"). The
 * process opens the object store itself, and sends the result back to the agent.
 */
import { serveOneRequest, systemNow } from "@patina/system";
import { openStore } from "../store/open-store.ts";
import { drill } from "./drill.ts";
import type { DrillRequest } from "./drill-runner.ts";

serveOneRequest(async (request: DrillRequest) => {
  // Like the agent, and unlike a command, this process may write even to a store that ignores If-None-Match.
  const objects = await openStore(request, { isForAgent: true });
  return drill({ ...request, objects, monotonicMs: () => systemNow().monotonicMs });
});
