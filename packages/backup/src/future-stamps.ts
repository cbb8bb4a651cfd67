/**
 * Builds the warning for an agent whose database has timestamps in the future, for example after its clock was wrong.
 * Each new write gets an even later timestamp, so other agents hold back this agent's writes until that time has come.
 * The result is undefined if the timestamps are fine.
 */
import { hlcToMs } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { ReplicatedDatabase } from "@patina/database";
import { isFutureTimestamp } from "./restoring/trust.ts";

export function futureStampsFault(
  database: Pick<ReplicatedDatabase, "cluster" | "highWater">,
  nowMs: number,
): string | undefined {
  // `highWater` is the latest timestamp in the database.
  if (!isFutureTimestamp(database.highWater(), nowMs)) return undefined;
  const { name } = database.cluster;
  const where = name === GLOBAL_CLUSTER ? "--global" : `--region ${name}`;
  const until = new Date(hlcToMs(database.highWater())).toISOString();
  return `this agent has timestamps from the future, so other agents hold back its writes until ${until}. Once all clocks are right, run \`patina region restore ${where} --from latest --replace\`. See ops/guide/operate/backups.md#timestamps-in-the-future`;
}
