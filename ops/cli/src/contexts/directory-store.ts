/**
 * To open a fleet's checkpoint (backup) store, the CLI needs its URL and any key. Running agents report the URL, but
 * never the key. This file looks for both in a local directory that `patina fleet init` may have created. The user may
 * manage several fleets, so the directory counts only if it belongs to the fleet that the CLI is using.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { StoreLocation } from "@patina/backup";
import { type Fleet, isSameStore } from "@patina/operator";
import { readJsonFile } from "@patina/system";
import { isAnyClusterDown } from "./fallback-stores.js";
import { openMatchingFleetDir } from "./fleet-dir.js";

export async function storeInDirectory(dir: string, fleet: Fleet): Promise<StoreLocation | undefined> {
  const keyPath = join(dir, "checkpoint-key.json");
  const keyFile = existsSync(keyPath) ? keyPath : undefined;
  // While all clusters are up, the URL is known, and only a key is of interest.
  const isWorthReading = keyFile !== undefined || isAnyClusterDown(fleet);
  if (!isWorthReading) return undefined;

  const store = readStoreUrl(join(dir, "fleet.json"));
  if (store === undefined) return undefined;
  return (await belongsToFleet(dir, store, fleet)) ? { store, keyFile } : undefined;
}

function readStoreUrl(fleetFile: string): string | undefined {
  if (!existsSync(fleetFile)) return undefined;
  const { checkpoints } = Object(readJsonFile(fleetFile, { code: "config-invalid" })) as { checkpoints?: unknown };
  return typeof checkpoints === "string" ? checkpoints : undefined;
}

async function belongsToFleet(dir: string, storeInDir: string, fleet: Fleet): Promise<boolean> {
  if (isSameStore(storeInDir, fleet.checkpoints)) return true;
  if (!isAnyClusterDown(fleet)) return false;
  // While a cluster is down, `fleet.checkpoints` may be an outdated URL from last time, so compare the agents instead.
  const listsSameAgents = (await openMatchingFleetDir(fleet, dir)) !== undefined;
  return listsSameAgents;
}
