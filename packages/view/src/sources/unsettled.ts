import { listsMachines, type Placement } from "@patina/placement";
import type { SnapshotData } from "../app-snapshot.ts";

/** Until `untilMs`, marks a result that tells nothing as one that callers should wait out. */
export function unsettledIfUnknown(data: SnapshotData, untilMs: number, nowMs: number): SnapshotData {
  if (nowMs >= untilMs || !tellsNothing(data.placement)) return data;
  return { ...data, isUnsettled: true, expiresAtMs: Math.min(data.expiresAtMs, untilMs) };
}

/** Whether a placement neither has any region's machines nor rules the app out. */
export function tellsNothing({ result, regions }: Pick<Placement, "result" | "regions">): boolean {
  return result !== "absent" && !regions.some(listsMachines);
}
