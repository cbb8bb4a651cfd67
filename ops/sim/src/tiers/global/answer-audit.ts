/** Answers a publisher's audit from the production map and the model of the table, as a global agent's routes do. */
import { amongParts, partOf } from "@patina/base";
import type { AuditRequest, PublisherInput, IndexedRow } from "@patina/publisher";
import type { MemoryIndex } from "@patina/router";
import type { IndexTable } from "./index-table.ts";

export interface Audited {
  readonly memoryIndex: MemoryIndex;
  readonly table: IndexTable;
}

export function answerAudit({ memoryIndex, table }: Audited, region: string, asked: AuditRequest): PublisherInput {
  if (asked.kind === "read-sums") {
    const sums = { rows: memoryIndex.fib.appCountIn(region), sums: memoryIndex.bucketChecksumsOf(region, asked.count) };
    return { kind: "sums", sums };
  }
  const isWanted = amongParts(asked.parts);
  const rows = [...table.states()].flatMap(({ table: name, key: [app = "", of], values, stamp }) => {
    if (name !== "placements" || of !== region || !isWanted(partOf(app))) return [];
    return { app, class: values?.class as IndexedRow["class"], generation: stamp.epoch, highWater: stamp.hlc };
  });
  return { kind: "index", rows };
}
