/**
 * Holds the object store and key that an agent currently uses, and checks the store periodically. `patina fleet
 * move-store` can switch the agent to another store without a restart. The command sends each agent three steps:
 *
 * 1. `check`: the command has prepared the new store. The agent writes a test object to the new store.
 * 2. `pause`: the command has closed the old store by writing a "move marker" to it. The agent stops writing.
 * 3. `switch`: the command has copied the checkpoints. The agent saves the new URL in a local file, the "move note",
 *    and opens the new store.
 *
 * The agent takes the new URL only from an operator's request.
 */
import type { CheckpointStorePort } from "@patina/api";
import { AppError, asAppError } from "@patina/base";
import {
  readIncomingMove,
  type CheckpointStore,
  ignoredProxyWarning,
  type KeyRing,
  readMoveMarker,
  type ObjectStore,
  openObjectStore,
  parseKeyRing,
  readKeyRing,
  unfinishedMoveError,
} from "@patina/checkpoint";
import type { Logger } from "@patina/telemetry";
import { writeProbe } from "../checkpoints.ts";
import { CreateOnlyWatch } from "./create-only-watch.ts";
import { openStore, S3_LIMITS } from "./open-store.ts";
import {
  deleteMoveNoteIfObsolete,
  writeMoveNote,
  type StoreConfig,
  type StoreLocation,
  storeLocationOf,
} from "./store-setting.ts";
import { StoreWatch } from "./store-watch.ts";
import { SwitchingStore } from "./switching-store.ts";

type Config = StoreConfig & { readonly cluster: { readonly name: string } };
type Step = Parameters<CheckpointStorePort["stepMove"]>[0];
type Destination = Pick<Step, "store" | "credentials"> & { readonly ring: KeyRing | undefined };

export class AgentStore implements CheckpointStorePort {
  /** Forwards each request to the current store, so callers can keep this object across a move. */
  readonly objects: CheckpointStore;
  /** Periodically checks that the store still opens, and renews the stored copies of the store's key. */
  readonly watch: StoreWatch;
  /** Periodically checks that the store still refuses to overwrite objects. */
  readonly createOnly: CreateOnlyWatch;
  /** The current URL and key file. A move updates this object in place, so do not keep copies of its fields. */
  readonly location: StoreLocation;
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
    // `maintainKeyRecords` is the watch's periodic check. Before each check, pick up a changed URL or key file.
    const reopenAndMaintain = async () => this.#queueReopen().then(async () => this.objects.maintainKeyRecords());
    this.watch = new StoreWatch({ maintainKeyRecords: reopenAndMaintain }, log);
    this.createOnly = new CreateOnlyWatch(this.objects, log);
  }

  /** Opens the store without sending any request. */
  static async open(config: Config, log: Logger): Promise<AgentStore> {
    // Delete the move note if the configuration now names the new store. Otherwise, the note overrides the configured
    // store.
    await deleteMoveNoteIfObsolete(config).catch((err: unknown) =>
      log.warn({ err }, "cannot delete the note of a store's move"),
    );
    const location = await locationOf(config);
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
   * A warning while the configuration still names the old store. The agent then knows the new store only from its move
   * note, which would be lost with the agent's disk.
   */
  get outdatedSetting(): string | undefined {
    const { store } = this.#config.checkpoint;
    if (store === this.location.store) return undefined;
    const credentials =
      this.location.credentials === undefined
        ? ""
        : " It also keeps the credentials from the move, even if you replace them.";
    return `its configuration still names the former checkpoint store ${store}, which it would use if it lost its disk.${credentials} Join it with its new join bundle. If it is enrolled, first put any new credentials into /etc/patina/${this.#config.cluster.name}.env, and then enrol it again. Restart its agent afterwards. Keep the former store until then`;
  }

  /** A warning if the host is configured with a proxy that requests to this store do not use. */
  get ignoredProxy(): string | undefined {
    return ignoredProxyWarning(this.location.store);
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
  async stepMove({ step, store, key, credentials }: Step): Promise<{ probe?: string }> {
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
    const destination = { store, ring, credentials };
    if (step === "check") return { probe: await this.#writeTestObject(destination) };
    // If this agent already uses the new store, the step is a repetition, and there is nothing to do.
    if (this.location.store === store) return {};
    if (step === "pause") await this.#pause();
    else await this.#switch(destination);
    return {};
  }

  /** Tests write access to the new store. Throws without writing unless the command has prepared that store. */
  async #writeTestObject(destination: Destination): Promise<string> {
    // The command records its progress in the new store, and `readIncomingMove` reads that record.
    if ((await readIncomingMove(openBare(destination))).state === "none") {
      throw new AppError("store-differs", `no move has begun in ${destination.store}, as this host sees it`, {
        hint: "All hosts and the command must reach the same store under this URL.",
      });
    }
    return writeProbe(await openStore(destination, { patience: "short" }), this.#config.cluster.name);
  }

  /**
   * Stops writing to the old store, and waits for the writes in progress. Once `objects` has seen the move marker, it
   * rejects every new request.
   */
  async #pause(): Promise<void> {
    if (!(await this.#discoverMoveMarker())) throw this.#notMovedError();
    this.watch.checkSoon();
    await this.#switching.waitForPendingWrites();
  }

  /** Makes `objects` look for the move marker, and returns whether the marker exists. */
  async #discoverMoveMarker(): Promise<boolean> {
    try {
      // Each listing of the store's key records also looks for the marker, and throws if there is one.
      await this.objects.maintainKeyRecords();
      return false;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (error.code === "object-store-moved") return true;
      throw error;
    }
  }

  /** Switches to the new store. Throws unless the command has closed the old store and copied all checkpoints. */
  async #switch(destination: Destination): Promise<void> {
    const { store, ring, credentials } = destination;
    const former = this.location.store;
    // If the old store were still open, an operator could start a restore in it, which a switched agent would miss.
    if ((await readMoveMarker(openBare(this.location), this.location.cluster)) === undefined)
      throw this.#notMovedError();
    const copyProgress = await readIncomingMove(openBare(destination));
    if (copyProgress.state !== "done") throw unfinishedMoveError({ url: store }, copyProgress);
    await this.#writeTestObject(destination);
    await writeMoveNote(this.#config, store, ring, credentials); // `#reopenIfChanged` reads this note.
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
    const wanted = await locationOf(this.#config);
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

/** Sets every field, so that the result can overwrite an earlier location. */
async function locationOf(config: Config): Promise<StoreLocation> {
  const { store, keyFile, credentials } = await storeLocationOf(config);
  return { store, keyFile, credentials, cluster: config.cluster.name };
}

/** Opens a store without its key, which the records of a move do not need. */
function openBare({ store, credentials }: Pick<StoreLocation, "store" | "credentials">): ObjectStore {
  return openObjectStore(store, { s3Limits: S3_LIMITS.short, credentials });
}

/**
 * Validates a request's URL, and parses its key. Errors become `bad-request`, because the caller is at fault rather
 * than the agent's configuration.
 */
function validateUrlAndParseKey(store: string, key: string | undefined): KeyRing | undefined {
  try {
    // The store is opened only to validate its URL, which sends no request.
    openBare({ store });
    return key === undefined ? undefined : parseKeyRing(key, "the request's key");
  } catch (cause) {
    throw new AppError("bad-request", asAppError(cause).message, { cause, hint: "Use `patina fleet move-store URL`." });
  }
}

/**
 * Opens a store for the agent. With `readsKeyLater`, opening succeeds even if the key file is unreadable, so that the
 * agent can start. The requests to the store then fail instead.
 */
async function openAt(
  location: StoreLocation,
  onKeyChanged: () => void,
  { readsKeyLater }: { readonly readsKeyLater: boolean },
): Promise<CheckpointStore> {
  return openStore(location, { patience: "short", readsKeyLater, onKeyChanged, isForAgent: true });
}
