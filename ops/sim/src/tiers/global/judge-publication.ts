/** Passes a publisher's message to the production admission, with what this global agent knows of the region. */
import type { Hlc, Now } from "@patina/base";
import { type Admission, lastHeartbeat, type Refusal, type MemoryIndex } from "@patina/router";
import type { IndexTable } from "./index-table.ts";

/** One message of a publisher. `holder` is the region whose credential signed it. */
export interface Publication {
  readonly holder: string;
  readonly region: string;
  readonly generation: number;
  /** When a heartbeat was signed, by the region's clock. */
  readonly sentMs?: number;
}

export interface Gate {
  readonly table: IndexTable;
  readonly memoryIndex: MemoryIndex;
  readonly admission: Admission;
}

/** Undefined admits the message. */
export function judgePublication(
  { table, memoryIndex, admission }: Gate,
  { holder, ...what }: Publication,
  stamps: readonly Hlc[],
  now: Now,
): Refusal | undefined {
  const { region } = what;
  const [row] = table.regions(region);
  const known = {
    generation: memoryIndex.regions.get(region)?.generation ?? 0,
    rows: memoryIndex.fib.appCountIn(region),
    heartbeat: row && lastHeartbeat(row),
  };
  return admission.judge(holder, { ...what, stamps }, known, now);
}
