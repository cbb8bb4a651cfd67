/**
 * A restore refuses some checkpoints, such as those of a revoked host, but an operator may still want their rows. This
 * file restores each refused checkpoint into a temporary directory, and saves the rows that the new database lacks in
 * a file beside that database. The agent then reports the file, and `patina salvage` can replay it.
 */
import { dirname, join } from "node:path";
import { AppError, parseHoldings } from "@patina/base";
import { type ObjectStore, readChain } from "@patina/checkpoint";
import { describeImage } from "@patina/database";
import { salvageReadable } from "../salvage/salvage-readable.js";
import { withTemporaryRestore } from "./restore-aside.js";

/** `database` is the path of the new database, and `checkpoints` are the ids of the refused checkpoints. */
export async function salvageRefused(
  objects: ObjectStore,
  database: string,
  checkpoints: readonly string[],
  say: (message: string, details: Readonly<Record<string, string | number>>) => void,
): Promise<void> {
  for (const checkpoint of checkpoints) {
    const { cluster, holdings } = describeImage(database); // `holdings` lists the transactions that the database has.
    const file = `salvage.refused-${checkpoint}.ndjson`;
    try {
      const chain = await readChain(objects, cluster, checkpoint);
      const rows = await withTemporaryRestore({ objects, chain, prefix: `${database}.refused-` }, (copyPath) =>
        salvageReadable(copyPath, parseHoldings(holdings), join(dirname(database), file), { restored: database, say }),
      );
      say("saved the rows of a refused checkpoint", { rows, file });
    } catch (thrown) {
      // A checkpoint that the node does not need must not keep it from starting.
      if (!(thrown instanceof AppError && /^checkpoint-|^disk-full$|-archived$/.test(thrown.code))) throw thrown;
      say("cannot save the rows of a refused checkpoint", { checkpoint, reason: thrown.message });
    }
  }
}
