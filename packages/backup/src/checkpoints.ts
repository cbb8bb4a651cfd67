/**
 * Implements the checkpoint (backup) routes of an agent's API, behind commands such as `patina checkpoint create` and
 * `verify`. It forwards each request to the agent's backup service, and reports failures to the agent's log and
 * metrics. A "base" is a full checkpoint, a "drill" is a test restore, and a "proof" is the record of its success.
 */
import type { CheckpointsPort } from "@patina/api";
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import {
  listCheckpoints,
  type Manifest,
  type ObjectStore,
  probeKey,
  type Proof,
  readManifest,
  verifyCheckpoint,
} from "@patina/checkpoint";
import type { Api, Body } from "@patina/contract";
import type { CheckpointNote } from "@patina/database";
import { newBytes } from "@patina/system";
import type { DeltaThread } from "./taking/delta-thread.ts";
import { verifyByRestore } from "./restoring/restore-chains.ts";

/** The parts that do the work. They exist only if an object store is configured. */
export interface CheckpointParts {
  readonly objects: ObjectStore;
  readonly cluster: string;
  readonly takeBase: () => Promise<Manifest>;
  /** The thread that finds the changes beyond a checkpoint, given the checkpoint's transactions (`holdings`). */
  readonly deltas: DeltaThread;
  readonly drill: (id: string) => Promise<Proof>;
  readonly restoreObstacles: CheckpointsPort["restoreObstacles"];
  /** Returns the members' announcements of their newest checkpoints. */
  readonly notes: () => readonly CheckpointNote[];
  readonly status: { measure(): { readonly behindSeconds: number; readonly ageSeconds: number } };
  readonly onFailed: (work: "take" | "drill", error: unknown) => void;
}

/** These errors reject a request, but do not mean that anything is wrong with the backup. */
const REQUEST_ERRORS = new Set<ErrorCode>(["bad-request", "checkpoint-unknown", "not-ready", "too-many"]);

export function isRequestError(thrown: unknown): boolean {
  return REQUEST_ERRORS.has(asAppError(thrown).code);
}

export class Checkpoints implements CheckpointsPort {
  readonly #parts: CheckpointParts | undefined;

  /** `parts` is undefined if the agent has no object store, in which case requests fail. */
  constructor(parts: CheckpointParts | undefined) {
    this.#parts = parts;
  }

  async create(): Promise<Manifest> {
    return this.#reporting("take", this.#configured().takeBase());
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
    const { objects, cluster } = this.#configured();
    return withData
      ? verifyByRestore(objects, cluster, id, async () => this.drill(id))
      : verifyCheckpoint(objects, cluster, id, { data: false });
  }

  async drill(id: string): Promise<Proof> {
    return this.#reporting("drill", this.#configured().drill(id));
  }

  notes(): readonly CheckpointNote[] {
    return this.#configured().notes();
  }

  /** How long the oldest change has been waiting for a checkpoint. */
  waitingMs(): number {
    return Math.ceil(this.#configured().status.measure().behindSeconds * 1000);
  }

  ageMs(): number | null {
    const { ageSeconds } = this.#configured().status.measure();
    return Number.isFinite(ageSeconds) ? Math.round(ageSeconds * 1000) : null;
  }

  /** `id` names a checkpoint. Returns a count for each table. */
  async countRowsChangedSince(id: string): Promise<Readonly<Record<string, number>>> {
    const { objects, cluster, deltas } = this.#configured();
    return deltas.countBeyond((await readManifest(objects, cluster, id)).holdings);
  }

  async restoreObstacles(planned: Body<Api["checkRestore"]>): Promise<readonly AppError[]> {
    return this.#parts?.restoreObstacles(planned) ?? [noStoreError()];
  }

  async probe(): Promise<string> {
    const { objects, cluster } = this.#configured();
    return writeProbe(objects, cluster);
  }

  /** Awaits `outcome`, and reports its failure to `onFailed` unless only the request was at fault. */
  async #reporting<T>(work: "take" | "drill", outcome: Promise<T>): Promise<T> {
    try {
      return await outcome;
    } catch (thrown) {
      if (!isRequestError(thrown)) this.#configured().onFailed(work, thrown);
      throw thrown;
    }
  }

  #configured(): CheckpointParts {
    if (this.#parts !== undefined) return this.#parts;
    throw noStoreError();
  }
}

function noStoreError(): AppError {
  return new AppError("bad-request", "this agent has no object store for checkpoints", {
    hint: 'Set store = "file:///…" under [checkpoint] in its configuration and restart it.',
  });
}

/**
 * Writes a small object under a random key, and returns the key. A command that finds the object knows that it uses the
 * same store as the agent.
 */
export async function writeProbe(objects: ObjectStore, cluster: string): Promise<string> {
  const key = probeKey(cluster, Buffer.from(newBytes(16)).toString("hex"));
  await objects.putIfAbsent(key, Buffer.from('{"fmt":1}'));
  return key;
}
