/**
 * The empty database that every simulated node starts with. It is created once, since creating its tables takes longer than all
 * later writes of a run. A node gives the copy its own id when it opens it.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ReplicatedDatabase } from "@patina/database";
import { SIM_CLUSTER } from "../cluster.ts";
import { SIM_SCHEMA } from "./schema.ts";
import { SCRATCH_DIR } from "./scratch.ts";

const bySchema = new Map<string, Uint8Array>();

export function emptyDatabase(schemaSql = SIM_SCHEMA): Uint8Array {
  const bytes = bySchema.get(schemaSql) ?? createDatabase(schemaSql);
  bySchema.set(schemaSql, bytes);
  return bytes;
}

function createDatabase(schemaSql: string): Uint8Array {
  const dir = mkdtempSync(join(SCRATCH_DIR, "patina-sim-blank-"));
  const path = join(dir, "state.db");
  const nobody = { node: "0".repeat(32), newDbId: () => "0".repeat(16) };
  new ReplicatedDatabase({ path, cluster: SIM_CLUSTER, ...nobody, schemaSql }).close();
  const bytes = readFileSync(path);
  rmSync(dir, { recursive: true });
  return bytes;
}
