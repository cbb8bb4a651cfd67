/** The checkpoint part of an agent's API. */
import type { CheckpointsPort } from "@patina/api";
import { AppError } from "@patina/base";
import {
  listCheckpoints,
  type Manifest,
  type ObjectStore,
  probeKey,
  type Proof,
  readManifest,
  verifyCheckpoint,
} from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/store";
import { newBytes } from "@patina/system";
import type { DeltaThread } from "./taking/delta-thread.js";
import { verifyByRestore } from "./restoring/restore-aside.js";
import type { Taking } from "./taking/taking.js";

/** Present when an object store is configured. */
export interface CheckpointParts {
  readonly objects: ObjectStore;
  readonly cluster: string;
  readonly taking: Taking;
  readonly deltas: DeltaThread;
  readonly onTaken: (manifest: Manifest) => Promise<void>;
  readonly drill: (id: string) => Promise<Proof>;
  readonly notes: () => readonly CheckpointNote[];
}

export class Checkpoints implements CheckpointsPort {
  readonly #parts: CheckpointParts | undefined;

  /** Undefined without an object store: then every call throws. */
  constructor(parts: CheckpointParts | undefined) {
    this.#parts = parts;
  }

  async create(): Promise<Manifest> {
    const { taking, onTaken } = this.#configured();
    const manifest = await taking.base();
    await onTaken(manifest);
    return manifest;
  }

  async list(): ReturnType<CheckpointsPort["list"]> {
    const { objects, cluster } = this.#configured();
    return listCheckpoints(objects, cluster);
  }

  async show(id: string): Promise<Manifest> {
    const { objects, cluster } = this.#configured();
    return readManifest(objects, cluster, id);
  }

  async verify(id: string, withData: boolean): ReturnType<CheckpointsPort["verify"]> {
    const { objects, cluster, drill } = this.#configured();
    return withData
      ? verifyByRestore(objects, cluster, id, async () => drill(id))
      : verifyCheckpoint(objects, cluster, id, { data: false });
  }

  async drill(id: string): Promise<Proof> {
    return this.#configured().drill(id);
  }

  notes(): readonly CheckpointNote[] {
    return this.#configured().notes();
  }

  async beyond(id: string): Promise<Readonly<Record<string, number>>> {
    const { objects, cluster, deltas } = this.#configured();
    return deltas.countBeyond((await readManifest(objects, cluster, id)).holdings);
  }

  async probe(): Promise<string> {
    const { objects, cluster } = this.#configured();
    const key = probeKey(cluster, Buffer.from(newBytes(16)).toString("hex"));
    await objects.putIfAbsent(key, Buffer.from('{"fmt":1}'));
    return key;
  }

  #configured(): CheckpointParts {
    if (this.#parts !== undefined) return this.#parts;
    throw new AppError("bad-request", "this agent has no object store for checkpoints", {
      hint: 'Set store = "file:///…" under [checkpoint] in its configuration and restart it.',
    });
  }
}
