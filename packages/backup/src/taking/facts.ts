/**
 * Collects the facts that go into a checkpoint's manifest: the state of the data, which agent took the checkpoint, and
 * when. Both full checkpoints and deltas use it.
 */
import { parseHoldings } from "@patina/base";
import type { CheckpointFacts, Level, Manifest } from "@patina/checkpoint";
import type { ImageFacts } from "@patina/database";

/** The agent that takes a checkpoint. */
export interface Taker {
  readonly node: string;
  /** The id under which the agent's database writes. */
  readonly origin: string;
  /** The fingerprint of the CA that issued the agent's certificate. */
  readonly authority?: string | undefined;
  /** The agent's release of Patina. */
  readonly version: string;
}

export interface ChainPosition {
  /** Whether this is a full checkpoint (`base`) or one of the kinds of delta. */
  readonly level: Level;
  /** The object store's time. */
  readonly atMs: number;
  /** The checkpoint on which a delta builds. */
  readonly parent?: Manifest;
}

/** `ImageFacts` describes the saved data, such as its transactions (`holdings`) and its latest timestamp (`hlc`). */
export function factsOfCheckpoint(
  { generation, schema, holdings, hlc, digest, tables }: ImageFacts,
  { node, origin, authority, version }: Taker,
  { level, atMs, parent }: ChainPosition,
): CheckpointFacts {
  return {
    level,
    parent: parent?.id ?? null,
    generation,
    // A delta must never be dated before its parent, although the clocks of a store's servers can differ slightly.
    takenAtMs: Math.max(parent?.takenAtMs ?? 0, Math.floor(atMs)),
    by: { node, origin, authority },
    app: version, // In a manifest, `app` is the release of Patina, and has nothing to do with users' apps.
    schema,
    holdings: parseHoldings(holdings),
    hlc: BigInt(hlc),
    digest,
    tables,
  };
}
