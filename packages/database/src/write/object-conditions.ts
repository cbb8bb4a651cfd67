/**
 * Checks compare-and-set writes. A client can require that a row is absent, that it exists, or that it still has the
 * version tag (like an ETag) which the client has read. The tag is derived from the row's last write, its `clock`.
 */
import type { Origins } from "../log/origins.js";
import type { StoredRow } from "../rows/rows.js";
import { checkCondition, tagAt } from "./object.js";
import type { Target } from "./object-targets.js";

/**
 * Throws if a condition fails. If a transaction writes the same row several times, `allWrites` lists those writes. Only
 * one of them is stored, but each is checked against the row as the previous one would leave it.
 */
export function checkConditions(target: Target, current: StoredRow | undefined, origins: Origins): void {
  if (target.allWrites === undefined && target.write.condition === undefined) return;
  let exists = current !== undefined;
  let tag = tagAt(current?.clock, origins);
  for (const write of target.allWrites ?? [target.write]) {
    if (write.condition !== undefined) checkCondition(write, write.condition, exists, tag);
    exists = write.deleted !== true;
    tag = undefined; // An interim state has no tag.
  }
}
