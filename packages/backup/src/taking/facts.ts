/** Builds the description that is stored with a checkpoint: its content, and which node took it when. */
import { parseHoldings } from "@patina/base";
import type { CheckpointFacts, Level, Manifest } from "@patina/checkpoint";
import type { ImageFacts } from "@patina/database";

export interface Taker {
  readonly node: string;
  readonly origin: string;
  readonly authority?: string | undefined;
  readonly version: string;
}

export interface Occasion {
  readonly level: Level;
  /** The object store's time. */
  readonly atMs: number;
  readonly parent?: Manifest;
}

export function factsOfCheckpoint(
  { generation, schema, holdings, hlc, digest, tables }: ImageFacts,
  { node, origin, authority, version }: Taker,
  { level, atMs, parent }: Occasion,
): CheckpointFacts {
  return {
    level,
    parent: parent?.id ?? null,
    generation,
    // Servers of one object store differ slightly, and a child must not be older than its parent.
    takenAtMs: Math.max(parent?.takenAtMs ?? 0, Math.floor(atMs)),
    by: { node, origin, authority },
    app: version,
    schema,
    holdings: parseHoldings(holdings),
    hlc: BigInt(hlc),
    digest,
    tables,
  };
}
