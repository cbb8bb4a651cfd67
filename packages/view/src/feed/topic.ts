/**
 * A topic is one app in one format, shared by all agents that subscribe to it (`readers`). If 1,000 workers subscribe
 * to the endpoints of `shop`, the topic reads and serialises each change only once:
 *
 * 1. After a change, `read` asks this agent's data source for the app. The reply has a state (`part`) or a `failure`.
 * 2. If subscribers would see a difference, the reply becomes the topic's present version.
 * 3. `updateSince` takes the version that a subscriber was sent last, and returns a patch or the whole state.
 */
import { messageOf } from "@patina/base";
import type { AnyPart, AppReply } from "../wire/messages.js";
import { hasAge, machineCount } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { FeedOptions, AppFormat } from "./source.js";
import { type AppVersion, type OutgoingUpdate, TopicMessages } from "./topic-messages.js";

const LARGE_MACHINES_MIN = 33;
/**
 * The number of machines from which patches pay off. A version of this size is marked `isBase`: subscribers store it,
 * and apply the next patch to it. This agent must store the version too. The limit is therefore higher if nobody has
 * asked for the app by name, or one subscriber to all apps would keep nearly every app in memory.
 */
const BASE_MACHINES_MIN = { subscribedByName: 3, subscribedToAll: LARGE_MACHINES_MIN };

export class Topic<Reader> {
  readonly app: string;
  readonly format: AppFormat;
  readonly readers = new Set<Reader>();
  /** How many of the `readers` have asked for this app by name. The others subscribe to all apps. */
  followers = 0;
  /** The time spent reading and serialising since `Topics` last reset it. It determines the app's rate limit. */
  workedMs = 0;
  /** True if the source had no reply at the last read, as when this agent is still waiting for the app's region. */
  isWithheld = false;
  readonly #options: FeedOptions;
  /** The present version. Versions are compared by identity: a subscriber is up to date if it was sent this object. */
  #present: AppVersion | undefined;
  #lastReadAtMs = -Infinity;
  /** Serialises patches and whole states, and caches the text if several subscribers need it. */
  readonly #messages: TopicMessages;

  constructor(app: string, format: AppFormat, options: FeedOptions) {
    this.app = app;
    this.format = format;
    this.#options = options;
    this.#messages = new TopicMessages(app, format, options.clock);
  }

  /** False until the source has supplied its first reply, which may be a failure. */
  get hasInitialState(): boolean {
    return this.#present !== undefined;
  }

  get machines(): number {
    const part = this.#present?.reply.part;
    return part === undefined ? 0 : machineCount(part);
  }

  /** Reads the app again, and creates a new version only if subscribers would see a difference. */
  read(): void {
    const { clock } = this.#options;
    this.#lastReadAtMs = clock.monotonicMs();
    try {
      this.#onReply(this.#options.source.replyOf(this.app, this.format));
    } catch (thrown) {
      this.#startFailedVersion(thrown);
    }
    this.workedMs += clock.monotonicMs() - this.#lastReadAtMs;
  }

  /** Whether the app's whole state will probably have to be split into several messages. */
  isLarge(): boolean {
    this.#readIfNeeded();
    return this.machines >= LARGE_MACHINES_MIN;
  }

  /** Returns the present version, unless it has been delivered. `evenIfUnchanged` returns a delivered version too. */
  versionToSend(delivered: AppVersion | undefined, evenIfUnchanged: boolean): AppVersion | undefined {
    this.#readIfNeeded();
    return this.#present === delivered && !evenIfUnchanged ? undefined : this.#present;
  }

  /** The message that brings a subscriber from the delivered version to the present one. */
  updateSince(delivered: AppVersion | undefined, evenIfUnchanged: boolean): OutgoingUpdate | undefined {
    const { clock } = this.#options;
    const present = this.versionToSend(delivered, evenIfUnchanged);
    if (present === undefined) return undefined;
    const beganMs = clock.monotonicMs();
    try {
      // A patch is possible only between two versions that the subscriber stores.
      if (delivered?.isBase === true && present.isBase)
        return this.#messages.patch(delivered, present, this.readers.size);
      return this.#messages.wholeState(present, this.readers.size);
    } catch (thrown) {
      // Serialising has failed. Make the failure the present version, and send that instead.
      const failed = this.#startFailedVersion(thrown);
      return { text: JSON.stringify(failed.reply), version: failed, isEarlier: false };
    } finally {
      this.workedMs += clock.monotonicMs() - beganMs;
    }
  }

  #readIfNeeded(): void {
    if (this.#present === undefined) return this.read();
    const { part } = this.#present.reply;
    // A failure may have ended, and "this data is 500 ms old" is wrong a moment later. Such replies are read again.
    const isMomentary = part === undefined || hasAge(part);
    if (isMomentary && this.#options.clock.monotonicMs() > this.#lastReadAtMs) this.read();
  }

  /** Starts a new version if the reply differs. `reply` is undefined while the source is waiting for the app. */
  #onReply(reply: AppReply<AnyPart> | undefined): void {
    this.isWithheld = reply === undefined;
    if (reply === undefined) return;
    if (reply.part === undefined) this.#onFailureReply(reply);
    else this.#onStateReply(reply, reply.part);
  }

  #onFailureReply(reply: AppReply<AnyPart>): void {
    const previous = this.#present;
    const isRepeated = previous !== undefined && previous.reply.failure === reply.failure;
    // A repeated failure creates no new version, so subscribers get the failure only once.
    if (isRepeated) previous.reply = reply;
    else this.#startVersion({ reply, isBase: false });
  }

  #onStateReply(reply: AppReply<AnyPart>, state: AnyPart): void {
    const previous = this.#present;
    const previousState = previous?.reply.part;
    if (previous === undefined || previousState === undefined) {
      this.#startVersion({ reply, isBase: this.#isWorthPatching(state) });
      return;
    }
    const patch = patchOf(previousState, state, this.format.columns);
    if (!patch) {
      // Nothing has changed, so the version stays. It adopts the source's latest row objects, so that the next
      // comparison can recognise unchanged rows by their identity.
      previous.reply = reply;
      return;
    }
    const present = this.#startVersion({ reply, isBase: this.#isWorthPatching(state) });
    if (previous.isBase && present.isBase) this.#messages.storePatch(previous, patch);
  }

  #isWorthPatching(part: AnyPart): boolean {
    if (this.format.isLegacy) return false; // Subscribers of 0.2.0 accept no patches.
    const machinesMin = this.followers > 0 ? BASE_MACHINES_MIN.subscribedByName : BASE_MACHINES_MIN.subscribedToAll;
    return machineCount(part) >= machinesMin;
  }

  #startFailedVersion(thrown: unknown): AppVersion {
    return this.#startVersion({ reply: { app: this.app, failure: messageOf(thrown) }, isBase: false });
  }

  #startVersion(version: AppVersion): AppVersion {
    this.#present = version;
    this.#messages.invalidate();
    return version;
  }
}
