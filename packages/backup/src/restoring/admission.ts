/** Which checkpoints a restore refuses, because members would refuse their rows: ops/decisions/0060-guard-the-store-like-gossip.md. */
import { type Hlc, hlcToMs, originNode } from "@patina/base";
import { isFutureDated, type Manifest, OPENING } from "@patina/checkpoint";
import { hostOf } from "@patina/security";

export interface RevokedHost {
  readonly node: string;
  readonly atMs: number;
  /** The node that wrote the revocation. */
  readonly by: string;
}

export interface Admission {
  /** The store's time, and how far that is behind the host's. Right stamps must not look early because of the store's clock. */
  readonly clock: { readonly nowMs: number; readonly behindMs: number };
  /** Other members run. */
  readonly hasMembers: boolean;
  readonly revoked: readonly RevokedHost[];
  /** By authority, when a rotation ended it. */
  readonly ended: ReadonlyMap<string, number>;
}

/** `rows` are those of `HOST_REVOCATIONS`. */
export function revokedHostsIn(rows: readonly (readonly unknown[])[], cluster: string): RevokedHost[] {
  return rows.flatMap(([id, at, origin]) => {
    const [host, atMs] = [hostOf(String(id)), Number(at)];
    return host?.cluster === cluster && atMs > 0 ? [{ node: host.node, atMs, by: originNode(String(origin)) }] : [];
  });
}

export function isAhead(hlc: Hlc, nowMs: number): boolean {
  return isFutureDated(hlcToMs(hlc), nowMs);
}

/** Running members have the stamps that fell due at them. Other ones would bring back rows that they have deleted since. */
export function latestStampMs({ clock, hasMembers }: Admission, takenAtMs: number): number {
  return clock.behindMs + (hasMembers ? Math.min(takenAtMs, clock.nowMs) : clock.nowMs);
}

/** By node, its first revocation. A host that was revoked revokes nobody. */
export function revokedSince(revoked: readonly RevokedHost[]): Map<string, number> {
  const since = new Map<string, number>();
  for (const { node, atMs, by } of revoked.toSorted((a, b) => a.atMs - b.atMs))
    if (!since.has(node) && !since.has(by)) since.set(node, atMs);
  return since;
}

/** Returns a function that gives the reason for a refusal, or undefined. An operator has chosen each opening, so none is refused. */
export function judgeBy(admission: Admission): (manifest: Manifest) => string | undefined {
  const { revoked, ended } = admission;
  const since = revokedSince(revoked);
  return ({ generation, by, takenAtMs, hlc }) => {
    if (generation === OPENING) return undefined;
    if (takenAtMs > (since.get(by.node) ?? Infinity)) return `node ${by.node} took it after its revocation`;
    if (takenAtMs > (ended.get(by.authority ?? "") ?? Infinity))
      return `node ${by.node} took it after its authority was replaced`;
    return isAhead(BigInt(hlc), latestStampMs(admission, takenAtMs)) ? "it has stamps from the future" : undefined;
  };
}
