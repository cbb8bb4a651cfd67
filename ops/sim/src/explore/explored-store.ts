/** A store that the explorer can inspect, copy and reset to an earlier disk. */
import type { DatabasePort } from "@patina/replication";
import { type ModelDisk, ModelDatabase } from "@patina/replication/testing";
import { type OriginId, type Ranges, type Stamp } from "@patina/base";

/** Without `text`, the row is deleted and its tombstone is kept. */
export interface SeenRow extends Stamp {
  readonly text: string | undefined;
  readonly owner?: string | undefined;
  /** Values of columns that not every schema has. */
  readonly more?: string | undefined;
}

/** The content of a disk. */
export interface Saved {
  /** By table and key, such as `t/a`. */
  readonly seen: ReadonlyMap<string, SeenRow>;
  readonly held: ReadonlyMap<OriginId, { readonly head: number; readonly gaps: Ranges }>;
  /** True for a checkpoint, which does not belong to a node yet. */
  readonly isImage: boolean;
}

export interface ExploredStore extends DatabasePort {
  /** The number of the node's latest database. See `OpenOptions`. */
  readonly databases: number;
  readonly seen: ReadonlyMap<string, SeenRow>;
  digest(): string;
  /** The content including unsynced writes. */
  saved(): Saved;
  /** The content after a power loss. */
  readonly afterPowerLoss: Saved;
  /** A copy that any node may start from, like a checkpoint. */
  image(): Saved;
  /** Does the maintenance that a real agent does regularly. */
  housekeep(): void;
  close(): void;
}

export interface OpenOptions {
  readonly node: number;
  readonly saved: Saved | undefined;
  /** How many databases the node has had. Database ids are derived from this number, so that histories can be compared. */
  readonly databases: number;
}

export type OpenStore = (options: OpenOptions) => ExploredStore;

export function databaseId(node: number, databases: number): string {
  return `${node + 1}${String(databases).padStart(3, "0")}`.padStart(16, "0");
}

class ModelSaved implements Saved {
  readonly disk: ModelDisk;

  constructor(disk: ModelDisk) {
    this.disk = disk;
  }

  get seen(): Saved["seen"] {
    return this.disk.rows;
  }

  get isImage(): boolean {
    return this.disk.db === "";
  }

  get held(): Saved["held"] {
    return new Map([...this.disk.origins].map(([origin, { holding }]) => [origin, holding]));
  }
}

/** The store in memory, whose states are cheap to copy and compare. */
export class ExploredModelStore extends ModelDatabase implements ExploredStore {
  databases: number;
  readonly index: number;
  override isStrict = false;

  constructor({ node, saved, databases }: OpenOptions) {
    const disk = saved instanceof ModelSaved ? saved.disk : undefined;
    super(node + 1, { newDbId: () => databaseId(node, databases), isEnlisting: true, ...(disk && { disk }) });
    this.index = node;
    this.databases = databases;
  }

  protected override nextDbId(): string {
    return databaseId(this.index, ++this.databases);
  }

  /** Keeps no lists that grow with every step, since every step copies them. */
  protected override noteApplied(): void {}
  override noteStable(): void {}

  get seen(): ReadonlyMap<string, SeenRow> {
    return this.places;
  }

  saved(): Saved {
    return new ModelSaved(this.disk());
  }

  get afterPowerLoss(): Saved {
    return new ModelSaved(this.synced);
  }

  image(): Saved {
    return new ModelSaved({ ...this.disk(), db: "" });
  }

  housekeep(): void {}

  close(): void {}
}
