/**
 * The entry point of the low-priority thread behind `DeltaThread`. It finds the rows of the database that have changed
 * since a checkpoint, and either writes them to a file as the next delta (an incremental checkpoint) or counts them.
 */
import { workerData } from "node:worker_threads";
import { parseHoldings } from "@patina/base";
import { countRowsSinceCheckpoint, takeDelta } from "@patina/database";
import { serveRequests, lowerThreadPriority } from "@patina/system";
import type { DeltaRequest } from "./protocol.ts";

const { path } = workerData as { path: string };

function perform(request: DeltaRequest): unknown {
  const since = parseHoldings(request.since);
  return request.kind === "take-delta"
    ? takeDelta(path, since, request.deltaPath)
    : countRowsSinceCheckpoint(path, since);
}

lowerThreadPriority();
serveRequests(perform);
