/** A member that waits for a lost writer, and the answers of its peers. */
import { type Holding, type NodeId, type Now, type OriginId, Ranges, VERSION_MAX } from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import { testAgentConfig as config } from "../config.js";
import { EarlyChanges } from "../replica/early-changes.js";
import type { ReplicaEffect } from "../replica/replica-effect.js";
import { LostWriterRepair } from "../replica/lost-writer-repair.js";
import { idOf, ModelStore, originOf } from "./model-store.js";

export const LOST = originOf(9);
export const SELF = 2;
export const START = new Uint8Array();
export const at = (monotonicMs: number): Now => ({ wallMs: 1_790_000_000_000, monotonicMs });
export const upTo = (head: number, gaps = Ranges.empty): Holding => ({ head, gaps });

/** A member with an unresolvable dependency on the lost writer. It holds 5 versions of that one and 3 of another. */
export function incompleteMember(enlisted: readonly number[], joined = Ranges.empty) {
  const store = new ModelStore(SELF);
  const settled: string[] = [];
  const held = new Map<OriginId, Holding>([
    [originOf(1), upTo(3)],
    [LOST, upTo(5)],
  ]);
  store.holdings = () => held;
  store.dependencies = () =>
    new Map([...[...held].map(([origin, { head }]) => [origin, head] as const), [LOST, VERSION_MAX]]);
  store.members = { ...store.members, roster: () => enlisted.map(idOf) };
  store.unresolvable = {
    list: () => (settled.length > 0 ? [] : [LOST]),
    joined: () => joined,
    hasEnded: (origin) => origin === LOST,
    settle: (all) => void settled.push(...all.map(({ versions }) => `settled ${versions.toString()}`)),
  };
  const repair = new LostWriterRepair(store, config, new EarlyChanges(config));
  return { store, settled, held, repair };
}

/** A peer's answer: it holds these versions of the lost writer, and may have the unresolvable dependency, too. */
export function piece(lost: Holding, isIncomplete = false, more: Partial<SnapshotPiece> = {}): SnapshotPiece {
  const holdings = new Map([
    [originOf(1), upTo(3)],
    [LOST, lost],
  ]);
  const dependencies = new Map([
    [originOf(1), 3],
    [LOST, isIncomplete ? VERSION_MAX : lost.head],
  ]);
  return { holdings, dependencies, changes: [], after: START, next: START, ...more };
}

export const asked = (effects: readonly ReplicaEffect[]): NodeId[] =>
  effects.flatMap((it) => (it.kind === "frame" && it.frame.kind === "snapshot-want" ? [it.to] : []));
export const isRepaired = (effects: readonly ReplicaEffect[]): boolean =>
  effects.some((it) => it.kind === "event" && it.event.kind === "restituted");
