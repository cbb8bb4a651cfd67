/**
 * Detects that an operator has rolled back or restored this agent's cluster. Only the record in the object store counts, so a
 * client of the API cannot make an agent discard its data.
 *
 * Checks on request, regularly, and more often while no other member answers, since members of another generation do not. An agent
 * that has started without the store's answer asks until it has one.
 */
import { foreignStore, generationAfter, generationKey, type ObjectStore, type Standing } from "@patina/checkpoint";
import { AppError, asAppError } from "@patina/base";
import type { Answer, Api } from "@patina/contract";
import { markEnded } from "./ended-mark.js";

export interface GenerationWatchOptions {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly nodeDir: string;
  /** Why the start could not read the store; undefined if it could. */
  readonly whyUnread: string | undefined;
  /** The number of other members that answer. */
  readonly others: () => number;
  readonly standing: () => Promise<Standing>;
  /** The process must end: its next start restores the checkpoint of the new generation. */
  readonly onSuperseded: (error: AppError) => void;
  /** The check failed. */
  readonly onFailed: (error: unknown) => void;
}

/** The pause between two tries to read the store for the first time doubles from the first value to the second. */
const UNREAD_PAUSE_MIN_MS = 1000;
const UNREAD_PAUSE_MAX_MS = 10_000;
const ALONE_EVERY_MS = 30_000;
/**
 * While other members answer, a look asks for the record of the next generation, and only every fortieth lists the store. A list costs twelve
 * times as much, and also finds a generation whose record is lost, or whose number `region readmit` had to choose higher.
 */
const LISTING_EVERY = 40;
/** In a larger cluster each member looks less often, so that the store gets about one request a second. */
const LOOKING_AT_ONCE = 30;

const UNKNOWN = { by: "an unknown operator", reason: "the record of the reason is missing from the store" };

type Pending = Answer<Api["getPendingRestore"]>["pending"];

const TEST_THE_STORE = "`patina checkpoint doctor` tests the store";

export class GenerationWatch {
  readonly #options: GenerationWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #looks = 0;
  #whyUnread: string | undefined;
  #remedy = TEST_THE_STORE;
  #retry: NodeJS.Timeout | undefined;
  #asking: Promise<Pending> | undefined;
  #isClosed = false;

  constructor(options: GenerationWatchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#lookInTurn(), ALONE_EVERY_MS);
    this.#whyUnread = options.whyUnread;
    this.#retryAfter(UNREAD_PAUSE_MIN_MS);
  }

  /** The fault in words; undefined without one. */
  get fault(): string | undefined {
    if (this.#whyUnread === undefined) return undefined;
    return `this agent has not been able to read the checkpoint store since it started, so it can neither take checkpoints nor follow a restore: ${this.#whyUnread}. ${this.#remedy}`;
  }

  /**
   * Returns the newest generation in the object store, and ends the agent if that is not its own. Throws as the object store
   * does, and `store-foreign`.
   */
  async check(): Promise<number> {
    const { objects, cluster, onSuperseded } = this.#options;
    if ((await this.#options.standing()) === "foreign") throw foreignStore(objects, cluster.name);
    const present = await generationAfter(objects, cluster.name, cluster.generation);
    this.#whyUnread = undefined;
    if (present === undefined) return cluster.generation;
    const { generation, opened } = present;
    const { by, reason } = opened ?? UNKNOWN;
    try {
      markEnded(this.#options.nodeDir);
    } catch (thrown) {
      this.#options.onFailed(thrown); // A full disk must not keep the agent in a generation that has ended.
    }
    onSuperseded(
      new AppError(
        "generation-over",
        `generation ${cluster.generation} of ${cluster.name} has ended: ${by} opened generation ${generation} (${reason})`,
        {
          hint: "Start the agent again: it restores the checkpoint of that generation, and keeps the old data in another directory.",
        },
      ),
    );
    return generation;
  }

  /** For `patina status`. Callers share one request to the store. Throws as the object store does. */
  async pending(): Promise<Pending> {
    return (this.#asking ??= this.#askPending().finally(() => (this.#asking = undefined)));
  }

  async #askPending(): Promise<Pending> {
    const { objects, cluster, standing } = this.#options;
    const present = await generationAfter(objects, cluster.name, cluster.generation);
    if (present === undefined || (await standing()) === "foreign") return null;
    const { by, reason } = present.opened ?? UNKNOWN;
    const at = present.opened === undefined ? null : new Date(present.opened.atMs).toISOString();
    return { generation: present.generation, by, reason, at };
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    clearTimeout(this.#retry);
  }

  #retryAfter(pauseMs: number): void {
    if (this.#whyUnread === undefined || this.#isClosed) return;
    const onFailed = (thrown: unknown): void => {
      const { code, message, hint = TEST_THE_STORE } = asAppError(thrown);
      // `doctor` runs with the operator's rights, so it may pass although the store refuses this agent.
      this.#remedy = code === "object-store-access-denied" ? hint : TEST_THE_STORE;
      // Another fleet's store was read, and has a finding of its own.
      this.#whyUnread = code === "store-foreign" ? undefined : message;
      this.#retryAfter(Math.min(2 * pauseMs, UNREAD_PAUSE_MAX_MS));
    };
    this.#retry = setTimeout(() => void this.check().catch(onFailed), pauseMs);
  }

  async #lookInTurn(): Promise<void> {
    if (this.#whyUnread !== undefined) return;
    const { objects, cluster } = this.#options;
    const [look, others] = [this.#looks++, this.#options.others()];
    const turn = look / Math.max(1, Math.ceil(others / LOOKING_AT_ONCE));
    if (!Number.isInteger(turn)) return;
    try {
      const isListing = turn % LISTING_EVERY === 0 || others === 0;
      const next = generationKey(cluster.name, cluster.generation + 1);
      if (isListing || (await objects.get(next)) !== undefined) await this.check();
    } catch (thrown) {
      this.#options.onFailed(thrown);
    }
  }
}
