/** Lets a node that lost its disk start from a checkpoint, with the production code for it. */
import { adoptImage, convertToImage } from "@patina/database";
import { SIM_CLUSTER } from "../cluster.ts";

/** Turns a copy of another node's database into one that any node may start with. False if it is not fit for a checkpoint. */
export function becomeCheckpoint(databasePath: string): boolean {
  const { isWhole, digest } = convertToImage(databasePath);
  if (isWhole) adoptImage(databasePath, { cluster: SIM_CLUSTER.name, generation: SIM_CLUSTER.generation, digest });
  return isWhole;
}
