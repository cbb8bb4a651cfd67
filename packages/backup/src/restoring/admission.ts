/**
 * Decides which checkpoints a restore must reject. A host must not be able to use the backup to introduce writes that
 * the members would reject over gossip. A checkpoint is therefore rejected if its host had been revoked, if its host's
 * CA had been replaced, or if it has timestamps in the future. See ops/decisions/0060-guard-the-store-like-gossip.md.
 */
import { type Hlc, hlcToMs, originNode } from "@patina/base";
import { isFutureDated, type Manifest, INITIAL_CHECKPOINT_GENERATION } from "@patina/checkpoint";
import { hostOf } from "@patina/security";

export interface RevokedHost {
  readonly node: string;
  readonly atMs: number;
  /** The node that wrote the revocation. */
  readonly by: string;
}

/** The facts against which checkpoints are checked. */
export interface Admission {
  /** The time by the object store's clock, and how far that clock is behind this host's clock. */
  readonly clock: { readonly nowMs: number; readonly behindMs: number };
  /** Whether other members of the cluster are running. */
  readonly hasMembers: boolean;
  readonly revoked: readonly RevokedHost[];
  /** For each replaced CA, the time of its replacement. */
  readonly ended: ReadonlyMap<string, number>;
}

/** Extracts the cluster's revoked hosts from the result of the query `HOST_REVOCATIONS`. */
export function revokedHostsIn(rows: readonly (readonly unknown[])[], cluster: string): RevokedHost[] {
  return rows.flatMap(([id, at, writerId]) => {
    const host = hostOf(String(id));
    const atMs = Number(at);
    return host?.cluster === cluster && atMs > 0 ? [{ node: host.node, atMs, by: originNode(String(writerId)) }] : [];
  });
}

/** Whether a hybrid logical clock's timestamp lies further in the future than clock differences can explain. */
export function isFutureTimestamp(hlc: Hlc, nowMs: number): boolean {
  return isFutureDated(hlcToMs(hlc), nowMs);
}

/** Returns the latest timestamp that a checkpoint may contain. */
export function latestStampMs({ clock, hasMembers }: Admission, takenAtMs: number): number {
  // Without running members, the limit is the present. With running members, it is the time of the checkpoint.
  //
  // Suppose that a checkpoint from 12:00 has a row that a fast clock dated 13:00, and the members deleted the row at
  // 12:30. In a restore at 14:00, the row would look newer than its deletion, and would come back. The limit of 12:00
  // prevents that. Any write that the members did accept is safe, because they can still supply it.
  const limitByStoreClockMs = hasMembers ? Math.min(takenAtMs, clock.nowMs) : clock.nowMs;
  // Convert the limit to this host's clock, so that a slow store clock does not reject correct timestamps.
  return limitByStoreClockMs + clock.behindMs;
}

/**
 * Returns the time of each node's first revocation. It ignores revocations written by a host that was already revoked
 * itself.
 */
export function revocationTimesByNode(revoked: readonly RevokedHost[]): Map<string, number> {
  const revokedAtMs = new Map<string, number>();
  for (const { node, atMs, by } of revoked.toSorted((a, b) => a.atMs - b.atMs))
    if (!revokedAtMs.has(node) && !revokedAtMs.has(by)) revokedAtMs.set(node, atMs);
  return revokedAtMs;
}

/** Returns a function that gives the reason for rejecting a checkpoint, or undefined to accept the checkpoint. */
export function rejectionCheck(admission: Admission): (manifest: Manifest) => string | undefined {
  const { revoked, ended: replacedAtMs } = admission;
  const revokedAtMs = revocationTimesByNode(revoked);
  return ({ generation, by, takenAtMs, hlc }) => {
    // This reserved number marks a checkpoint that an operator's restore has prepared, which is always accepted.
    if (generation === INITIAL_CHECKPOINT_GENERATION) return undefined;
    const hostRevokedAtMs = revokedAtMs.get(by.node) ?? Infinity;
    if (takenAtMs > hostRevokedAtMs) return `node ${by.node} took it after its revocation`;
    const caReplacedAtMs = replacedAtMs.get(by.authority ?? "") ?? Infinity;
    if (takenAtMs > caReplacedAtMs) return `node ${by.node} took it after its CA was replaced`;
    const newestTimestamp = BigInt(hlc);
    if (isFutureTimestamp(newestTimestamp, latestStampMs(admission, takenAtMs)))
      return "it has timestamps from the future";
    return undefined;
  };
}
