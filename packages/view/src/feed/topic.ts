/**
 * A topic is one app in one format, shared by all agents that subscribe to it (`readers`). If 1,000 workers subscribe
 * to the endpoints of `shop`, the topic reads and serialises each change only once:
 *
 * 1. After a change, `read` asks this agent's data source for the app. The reply has a state (`part`) or a `failure`.
 * 2. If subscribers would see a difference, the reply becomes the topic's present version.
 * 3. `updateSince` takes the version that a subscriber was sent last, and returns a patch or the whole state.
 */
import { messageOf } from "@patina/base";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.ts";
import { hasAge, machineCount, shortPart, withShortenedAsLeftOut } from "../wire/parts.ts";
import { patchOf } from "../wire/patch.ts";
import type { AppFormat, FeedOptions } from "./source.ts";

export interface TopicReader {
  /**
   * Reports that the app changed at `sinceMs`. The backlog reports changes oldest first. `isLate` marks a change that
   * may be out of that order, because it has waited for a cooldown, or because `flush` has brought it forward.
   */
  queueChange(app: string, sinceMs: number, isLate: boolean): void;
  /** Reports that the app's initial state may now be available. */
  queueInitialState(app: string): void;
}

/** One version of the app's state. Each change that subscribers can see creates a new object. */
export interface AppVersion {
  reply: AppReply<AnyPart>;
  /** True if subscribers store this version, so that the next version can be sent as a patch. */
  readonly isBase: boolean;
}

/** One line of JSON, or for a long message one line per piece. The caller adds the line that ends the pieces. */
type Text = string | readonly string[];

interface OutgoingUpdate {
  readonly text: Text;
  /** The version that the subscriber has after this message. */
  readonly version: AppVersion;
  /** True if `version` is older than the app's present version, so that a patch has to follow. */
  readonly isEarlier: boolean;
}

const LARGE_MACHINES_MIN = 33;
/**
 * The number of machines from which patches pay off. A version of this size is marked `isBase`: subscribers store it,
 * and apply the next patch to it. This agent must store the version too. The limit is therefore higher if nobody has
 * asked for the app by name, or one subscriber to all apps would keep nearly every app in memory.
 */
const BASE_MACHINES_MIN = { subscribedByName: 3, subscribedToAll: LARGE_MACHINES_MIN };

/** A longer line is split into pieces, so that other apps' updates can be sent in between. */
export const PIECE_CHARS = 16 << 10;
/** Subscribers that arrive within this time share the pieces of one version, even if the app changes meanwhile. */
const PIECES_KEEP_MS = 10_000;

export class Topic {
  readonly app: string;
  readonly format: AppFormat;
  readonly readers = new Set<TopicReader>();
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
  /** The patches that lead to the present version, by the version from which they start. */
  #cachedPatches: WeakMap<AppVersion, Text> | undefined;
  /** The present version's whole state, which each new subscriber needs. */
  #cachedWholeState: Text | undefined;
  /**
   * A whole state that is sent in pieces is costly to serialise. If a patch can bring it up to date, it is kept even
   * after the app has changed. So if 100 workers subscribe to a large, busy app within seconds, all get the same whole
   * state, and then a patch.
   */
  #cachedPieces: Pick<OutgoingUpdate, "text" | "version"> | undefined;

  constructor(app: string, format: AppFormat, options: FeedOptions) {
    this.app = app;
    this.format = format;
    this.#options = options;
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
      if (delivered?.isBase === true && present.isBase) return this.#patch(delivered, present);
      return this.#wholeState(present);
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
    if (previous.isBase && present.isBase) this.#cachedPatches = new WeakMap([[previous, this.#serialise({ patch })]]);
  }

  #isWorthPatching(part: AnyPart): boolean {
    if (this.format.wantsWholeStates) return false;
    const machinesMin = this.followers > 0 ? BASE_MACHINES_MIN.subscribedByName : BASE_MACHINES_MIN.subscribedToAll;
    return machineCount(part) >= machinesMin;
  }

  #startFailedVersion(thrown: unknown): AppVersion {
    return this.#startVersion({ reply: { app: this.app, failure: messageOf(thrown) }, isBase: false });
  }

  #startVersion(version: AppVersion): AppVersion {
    this.#present = version;
    this.#cachedWholeState = undefined;
    this.#cachedPatches = undefined;
    return version;
  }

  /** Returns the patch from a subscriber's version to the present one, and caches it if there are other subscribers. */
  #patch(from: AppVersion, present: AppVersion): OutgoingUpdate {
    const text = this.#cachedPatches?.get(from) ?? this.#serialisePatch(from.reply.part, present.reply.part);
    if (this.readers.size > 1) {
      this.#cachedPatches ??= new WeakMap();
      this.#cachedPatches.set(from, text);
    } else {
      this.#cachedPatches = undefined; // The only subscriber is now up to date, so nobody needs a cached patch.
    }
    return { text, version: present, isEarlier: false };
  }

  /** Returns the message with the whole state, and caches it if there are other subscribers. */
  #wholeState(present: AppVersion): OutgoingUpdate {
    const shared = this.#cachedPieces;
    if (shared !== undefined && present.isBase) return { ...shared, isEarlier: shared.version !== present };
    const text = this.#cachedWholeState ?? this.#serialiseWholeState(present);
    if (this.readers.size > 1) this.#cacheWholeState(present, text);
    return { text, version: present, isEarlier: false };
  }

  #cacheWholeState(version: AppVersion, text: Text): void {
    if (typeof text !== "string" && version.isBase) {
      this.#cachedPieces = { text, version };
      this.#options.clock.after(PIECES_KEEP_MS, () => (this.#cachedPieces = undefined));
    } else {
      this.#cachedWholeState = text;
    }
  }

  #serialiseWholeState({ reply, isBase }: AppVersion): Text {
    const { part, failure } = reply;
    const fields = { part: part && inFormat(part, this.format), failure, base: isBase ? true : undefined };
    return this.#serialise(fields);
  }

  /** Serialises the difference of two states. Equal states give an empty patch, as the subscriber expects a reply. */
  #serialisePatch(before: AnyPart | undefined, after: AnyPart | undefined): Text {
    const patch = before && after ? patchOf(before, after, this.format.columns) : undefined;
    return this.#serialise({ patch: patch ?? {} });
  }

  /** Returns one line of JSON, or an array of pieces if the line is long and the format allows pieces. */
  #serialise(fields: { readonly patch: PartPatch | undefined } | { readonly part: AnyPart | undefined }): Text {
    const line = JSON.stringify({ app: this.app, ...fields });
    if (line.length <= PIECE_CHARS || this.format.wantsWholeStates) return line;
    const pieces: string[] = [];
    for (let at = 0; at < line.length; at += PIECE_CHARS)
      pieces.push(JSON.stringify({ piece: this.app, text: line.slice(at, at + PIECE_CHARS) }));
    return pieces;
  }
}

/** Adapts a state for a subscriber that `wantsWholeStates`, or reduces its rows to the subscriber's columns. */
export function inFormat(part: AnyPart, { columns, wantsWholeStates }: AppFormat): AnyPart {
  if (wantsWholeStates) return withShortenedAsLeftOut(part);
  return columns === undefined ? part : shortPart(part, columns);
}
