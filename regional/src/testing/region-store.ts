/** A region's store on a file of its own, with its usual tables. One store writes the machines of all workers. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RowWrite } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { SCHEMA_FILES, asFirstReleased } from "../tier.ts";

export interface RegionStore {
  readonly database: ReplicatedDatabase;
  readonly write: (...rows: readonly RowWrite[]) => void;
  readonly close: () => void;
}

/** `formOf` makes its schema from the present one. */
export function openRegionStore(formOf = asFirstReleased): RegionStore {
  const dir = mkdtempSync(join(tmpdir(), "patina-region-"));
  const database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster: { name: "iad", generation: 1 },
    node: newNodeId(),
    newDbId,
    schemaSql: formOf(SCHEMA_FILES.map((file) => readFileSync(file, "utf8")).join("\n")),
  });
  return {
    database,
    write: (...rows) => {
      const [outcome] = database.commit([{ kind: "rows", rows }], systemNow().wallMs);
      if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
    },
    close: () => {
      database.close();
      rmSync(dir, { recursive: true });
    },
  };
}
