/**
 * A safety check before pruning. Members announce their checkpoints in the replicated database, so the object store's
 * listing can be compared with those announcements. If an announced checkpoint is missing although it has not expired,
 * the listing cannot be trusted, and nothing is deleted without `--force`.
 */
import { partsOfId } from "../manifest/keys.ts";
import type { RetentionPolicy } from "./policy.ts";
import type { StoredCheckpoint, Retention } from "./retention.ts";

export interface KnownCheckpoints {
  readonly stored: readonly StoredCheckpoint[];
  /** The ids of the checkpoints that the members have announced. */
  readonly noted: readonly string[];
}

/** Returns one message for each announced checkpoint that is unexpectedly missing. */
export function safetyObjections(
  { asOfMs }: Pick<Retention, "asOfMs">,
  policy: RetentionPolicy,
  known: KnownCheckpoints,
): string[] {
  const { stored, noted } = known;
  const present = new Set(stored.map(({ id }) => id));
  return noted
    .filter((id) => !present.has(id) && shouldExist(id, asOfMs, policy))
    .map((id) => `checkpoint ${id} is missing from the object store, although the cluster's members recorded it`);
}

/**
 * An announced base (full checkpoint) must exist, because only the newest bases are announced, and those are never
 * pruned. An incremental checkpoint may have expired: it is kept for `deltaMs`, counted back from the time of the
 * newest checkpoint (`asOfMs`). An id that this release cannot parse has no known age, so it is ignored.
 */
function shouldExist(id: string, asOfMs: number, { deltaMs }: RetentionPolicy): boolean {
  const parts = partsOfId(id);
  if (parts === undefined) return false;
  return parts.level === "base" || asOfMs - parts.takenAtMs <= deltaMs[parts.level];
}
