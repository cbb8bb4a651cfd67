/**
 * Holds the object store and key that an agent currently uses, and lets `patina fleet move-store` change them without a
 * restart. The command sends each agent three steps:
 *
 * 1. `check`: the command has prepared the new store. Write a test object to it.
 * 2. `pause`: the command has closed the old store with a "move marker". Notice it, and finish the writes in progress.
 * 3. `switch`: the command has copied the checkpoints. Open the new store, and remember it in a local "move note".
 *
 * The new URL is only ever taken from an operator's request.
 */
import type { CheckpointStorePort } from "@patina/api";
import { AppError, asAppError } from "@patina/base";
import {
  readIncomingMove,
  type CheckpointStore,
  ignoredProxy,
  type KeyRing,
  readMoveMarker,
  openObjectStore,
  parseKeyRing,
  readKeyRing,
  unfinishedMove,
} from "@patina/checkpoint";
import type { Logger } from "@patina/telemetry";
import { writeProbe } from "../checkpoints.js";
import { CreateOnlyWatch } from "./create-only-watch.js";
import { openStore, S3_LIMITS } from "./open-store.js";
import { dropSettledNote, noteMove, type StoreConfig, type StoreLocation, storeLocationOf } from "./store-setting.js";
import { StoreWatch } from "./store-watch.js";
import { SwitchingStore } from "./switching-store.js";

type Config = StoreConfig & { readonly cluster: { readonly name: string } };
type Step = Parameters<CheckpointStorePort["stepMove"]>[0];

const FAIL_FAST = { s3Limits: S3_LIMITS.short };

export class AgentStore implements CheckpointStorePort {
  /** Forwards each request to the current store, so callers can keep this object across a move. */
  readonly objects: CheckpointStore;
  /** Periodically calls `keepKey`, which checks that the store still opens, and renews the stored copies of its key. */
  readonly watch: StoreWatch;
  /** Periodically checks that the store still refuses to overwrite objects. */
  readonly createOnly: CreateOnlyWatch;
  /** A move updates this object in place, so read its fields for each use. */
  readonly location: { store: string; keyFile: string | undefined };
  /** The same object as `objects`, with the methods that only this class may call. */
  readonly #switching: SwitchingStore;
  readonly #config: Config;
  readonly #log: Logger;
  /** Serialises the calls of `#reopenIfChanged`, so that a slow call cannot switch back to the old store. */
  #reopenQueue: Promise<void> = Promise.resolve();

  private constructor(config: Config, location: StoreLocation, first: CheckpointStore, log: Logger) {
    this.#config = config;
    this.#log = log;
    this.location = { ...location };
    // The store and its watch refer to each other, but neither callback runs during construction.
    this.#switching = new SwitchingStore(first, () => this.watch.checkSoon());
    this.objects = this.#switching;
    // Each periodic check first picks up a changed URL or key file.
    const reopenAndKeepKey = async () => this.#queueReopen().then(async () => this.objects.keepKey());
    this.watch = new StoreWatch({ keepKey: reopenAndKeepKey }, log);
    this.createOnly = new CreateOnlyWatch(this.objects, log);
  }

  /** Opens the store without sending any request. */
  static async open(config: Config, log: Logger): Promise<AgentStore> {
    // A move note overrides the configured store. It is obsolete once the configuration names the new store too.
    await dropSettledNote(config).catch((err: unknown) =>
      log.warn({ err }, "cannot delete the note of a store's move"),
    );
    const location = await storeLocationOf(config);
    // The callback runs only during a write, by which time `agentStore` exists.
    const first = await openAt(location, () => agentStore.watch.checkSoon(), { readsKeyLater: true });
    const agentStore: AgentStore = new AgentStore(config, location, first, log);
    return agentStore;
  }

  /** Starts the periodic checks of the store. `others` returns the node ids of the other running members. */
  start(self: string, others: () => readonly string[]): void {
    this.watch.start(() => 1 + others().length);
    this.createOnly.start({ self, others });
  }

  close(): void {
    this.watch.close();
    this.createOnly.close();
  }

  /**
   * A warning while the configuration still names the old store. The agent then knows the new store only from a local
   * file, which would be lost with its disk.
   */
  get outdatedSetting(): string | undefined {
    const { store } = this.#config.checkpoint;
    if (store === this.location.store) return undefined;
    return `its configuration still names the former checkpoint store ${store}, which it would use if it lost its disk. Join it with its new join bundle, or enrol it again, and restart its agent. Keep the former store until then`;
  }

  /** Set while the host names a proxy that requests to this store do not use. */
  get ignoredProxy(): string | undefined {
    return ignoredProxy(this.location.store);
  }

  /**
   * Returns the ids of the keys in the key file that this agent now uses, or an empty list if there is no readable
   * file.
   */
  async keyIds(): Promise<string[]> {
    await this.#queueReopen().catch((err: unknown) => this.#log.warn({ err }, "cannot open the store of a move"));
    const { keyFile } = this.location;
    const ring = keyFile === undefined ? undefined : await readKeyRing(keyFile).catch(() => undefined);
    return ring?.keys.map(({ id }) => id) ?? [];
  }

  /** Performs one step of a move. Each step is safe to repeat. */
  async stepMove({ step, store, key }: Step): Promise<{ probe?: string }> {
    const ring = validateUrlAndParseKey(store, key);
    if (ring === undefined && this.location.keyFile !== undefined) {
      throw new AppError(
        "sealing-key-missing",
        `this agent's store is signed or encrypted, and ${store} would not be`,
        {
          hint: "Set PATINA_CHECKPOINT_KEY_FILE to the agents' key file, and run the command again.",
        },
      );
    }
    if (step === "check") return { probe: await this.#writeTestObject(store, ring) };
    // If this agent already uses the new store, the step is a repetition, and there is nothing to do.
    if (this.location.store === store) return {};
    if (step === "pause") await this.#pause();
    else await this.#switch(store, ring);
    return {};
  }

  /** Tests write access to the new store. It writes only if a move has prepared that store. */
  async #writeTestObject(store: string, ring: KeyRing | undefined): Promise<string> {
    // The command records its progress in the new store, and `readIncomingMove` reads that record.
    if ((await readIncomingMove(openObjectStore(store, FAIL_FAST))).state === "none") {
      throw new AppError("store-differs", `no move has begun in ${store}, as this host sees it`, {
        hint: "All hosts and the command must reach the same store under this URL.",
      });
    }
    return writeProbe(await openStore({ store, ring }, { patience: "short" }), this.#config.cluster.name);
  }

  /**
   * Makes the store handle notice the move marker, after which it rejects every request, and waits for writes in
   * progress.
   */
  async #pause(): Promise<void> {
    if (!(await this.#discoverMoveMarker())) throw this.#notMovedError();
    this.watch.checkSoon();
    await this.#switching.settle();
  }

  /** Returns whether the store is marked as moved. */
  async #discoverMoveMarker(): Promise<boolean> {
    try {
      // The marker lies beside the stored key, so the routine check of the key comes across it, and then throws.
      await this.objects.keepKey();
      return false;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (error.code === "object-store-moved") return true;
      throw error;
    }
  }

  /** Switches only if the command has closed the old store, and has recorded in the new one that its copy is done. */
  async #switch(store: string, ring: KeyRing | undefined): Promise<void> {
    const former = this.location.store;
    // If the old store were still open, this agent would miss a restore that an operator starts there.
    if ((await readMoveMarker(openObjectStore(former, FAIL_FAST))) === undefined) throw this.#notMovedError();
    const copyProgress = await readIncomingMove(openObjectStore(store, FAIL_FAST));
    if (copyProgress.state !== "done") throw unfinishedMove({ url: store }, copyProgress);
    await this.#writeTestObject(store, ring);
    await noteMove(this.#config, store, ring); // Writes the local move note, which `#reopenIfChanged` then reads.
    await this.#queueReopen();
    this.#log.info({ former, store }, "this agent has switched to another checkpoint store");
    await this.watch.check();
  }

  async #queueReopen(): Promise<void> {
    this.#reopenQueue = this.#reopenQueue.catch(() => undefined).then(async () => this.#reopenIfChanged());
    return this.#reopenQueue;
  }

  /**
   * Reopens the store if its URL or key file has changed. This also picks up a key file that was delivered after the
   * move.
   */
  async #reopenIfChanged(): Promise<void> {
    const wanted = await storeLocationOf(this.#config);
    if (wanted.store === this.location.store && wanted.keyFile === this.location.keyFile) return;
    this.#switching.switchTo(await openAt(wanted, () => this.watch.checkSoon(), { readsKeyLater: false }));
    Object.assign(this.location, wanted);
  }

  #notMovedError(): AppError {
    return new AppError("store-differs", `this agent uses ${this.location.store}, which is not marked as moved`, {
      hint: "Give it the fleet's store: join it with a new join bundle, and remove checkpoint.store from its local settings.",
    });
  }
}

/**
 * Validates a request's URL, and parses its key. Errors become `bad-request`, because the caller is at fault rather
 * than the agent's configuration.
 */
function validateUrlAndParseKey(store: string, key: string | undefined): KeyRing | undefined {
  try {
    // The store is opened only to validate its URL, which sends no request.
    openObjectStore(store, FAIL_FAST);
    return key === undefined ? undefined : parseKeyRing(key, "the request's key");
  } catch (cause) {
    throw new AppError("bad-request", asAppError(cause).message, { cause, hint: "Use `patina fleet move-store URL`." });
  }
}

/** With `readsKeyLater`, an unreadable key file fails only the store's requests, so that the agent can still start. */
async function openAt(
  location: StoreLocation,
  onKeyChanged: () => void,
  { readsKeyLater }: { readonly readsKeyLater: boolean },
): Promise<CheckpointStore> {
  return openStore(location, { patience: "short", readsKeyLater, onKeyChanged, isForAgent: true });
}
