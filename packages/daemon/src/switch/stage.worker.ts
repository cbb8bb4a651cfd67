/** The entry point of the child process in which `StageBuilder` builds a stage. Clients are waiting for its result. */
import { join } from "node:path";
import { openStore, salvageRowsOfKeyRepair, type Say, stageGeneration, stagePlannedRestore } from "@patina/backup";
import { must } from "@patina/base";
import { checkOwnership, DATABASE_FILE, foreignStoreError } from "@patina/checkpoint";
import { openImage } from "@patina/database";
import { hostNow, serveOneRequest } from "@patina/system";
import type { StageRequest, StageResult } from "./stage-builder.ts";

async function buildStage(request: StageRequest): Promise<StageResult> {
  const { target, location, cluster, localGeneration, claimant, clockAheadMs, schemaSql } = request;
  const objects = await openStore(location, { isForAgent: true, patience: "short" });
  const logLines: Parameters<Say>[] = [];
  const say: Say = (...line) => void logLines.push(line);
  const start = { ...request, objects, say, wallMs: () => hostNow().wallMs + clockAheadMs };
  if ((await checkOwnership(objects, cluster, claimant)) === "foreign") throw foreignStoreError(objects, cluster);
  const stage =
    "plan" in target
      ? await stagePlannedRestore(start, objects, target.plan, localGeneration)
      : must(await stageGeneration(start, objects, target.restore, localGeneration), "a stage for old data");
  if (stage.newest === undefined) return { stage, logLines };

  // Opening the database finds most faults that would strike all agents together. It also migrates the tables to the
  // agent's schema, which would otherwise happen while clients wait.
  const database = openImage(join(stage.directory, DATABASE_FILE), undefined, schemaSql);
  try {
    salvageRowsOfKeyRepair(database, stage.directory);
    database.makeDurable();
  } finally {
    database.close();
  }
  return { stage, logLines };
}

serveOneRequest(buildStage, { isUrgent: true });
