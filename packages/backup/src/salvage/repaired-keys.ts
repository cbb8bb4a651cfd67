/** Writes the rows that the database saved, while it repaired tables with equal keys, to a salvage file. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import type { ReplicatedDatabase } from "@patina/database";
import { writeDurably } from "@patina/system";

const ID_LENGTH = 16;

export function salvageRowsOfKeyRepair(database: ReplicatedDatabase, nodeDir: string): void {
  database.keyRepair.handOverSavedRows((rows) => {
    const text = rows.map((row) => `${JSON.stringify(row)}\n`).join("");
    // After a crash, the same rows get the same name, whereas those of a later repair replace no file.
    const id = createHash("sha256").update(text).digest("hex").slice(0, ID_LENGTH);
    writeDurably(join(nodeDir, `salvage.equal-keys-${id}.ndjson`), text, 0o600);
  });
}
