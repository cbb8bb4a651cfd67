/**
 * Serialises the messages about one app in one format (a "topic"), and caches them for the topic's other subscribers. A
 * message has either the app's whole state, in the field `part`, or a `patch` from an earlier version.
 */
import type { Clock } from "../clock.js";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.js";
import { legacyPart, shortPart } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { AppFormat } from "./source.js";
import { type Text, WholeStateCache } from "./whole-state-cache.js";

/** One version of the app's state. Each change that subscribers can see creates a new object. */
export interface AppVersion {
  reply: AppReply<AnyPart>;
  /** True if subscribers store this version, so that the next version can be sent as a patch. */
  readonly isBase: boolean;
}

export interface OutgoingUpdate {
  readonly text: Text;
  /** The version that the subscriber has after this message. */
  readonly version: AppVersion;
  /** True if `version` is older than the app's present version, so that a patch has to follow. */
  readonly isEarlier: boolean;
}

/** A longer line is split into pieces, so that other apps' updates can be sent in between. */
export const PIECE_CHARS = 16 << 10;

export class TopicMessages {
  readonly #app: string;
  readonly #format: AppFormat;
  readonly #wholeStateCache: WholeStateCache<AppVersion>;
  /** The patches that lead to the present version, by the version from which they start. */
  #cachedPatches: WeakMap<AppVersion, Text> | undefined;

  constructor(app: string, format: AppFormat, clock: Clock) {
    this.#app = app;
    this.#format = format;
    this.#wholeStateCache = new WholeStateCache(clock);
  }

  /** Marks the cached messages as outdated. Call it when the app has a new version. */
  invalidate(): void {
    this.#wholeStateCache.invalidate();
    this.#cachedPatches = undefined;
  }

  /** Caches the patch from the previous version to the present version. The caller has already computed the patch. */
  storePatch(from: AppVersion, patch: PartPatch | undefined): void {
    this.#cachedPatches = new WeakMap([[from, this.#serialise({ patch })]]);
  }

  /** Returns the patch from a subscriber's version to the present one, and caches it if there are other subscribers. */
  patch(from: AppVersion, present: AppVersion, subscriberCount: number): OutgoingUpdate {
    const text = this.#cachedPatches?.get(from) ?? this.#serialisePatch(from.reply.part, present.reply.part);
    if (subscriberCount > 1) {
      this.#cachedPatches ??= new WeakMap();
      this.#cachedPatches.set(from, text);
    } else {
      this.#cachedPatches = undefined; // The only subscriber is now up to date, so nobody needs a cached patch.
    }
    return { text, version: present, isEarlier: false };
  }

  /** Returns the message with the whole state, and caches it if there are other subscribers. */
  wholeState(present: AppVersion, subscriberCount: number): OutgoingUpdate {
    const cached = this.#wholeStateCache.find(present);
    // For a large app, the cache may return the text of version 7 when the app is at version 8. `isEarlier` then tells
    // the caller to send the patch from 7 to 8 afterwards.
    if (cached !== undefined) return { ...cached, isEarlier: cached.version !== present };
    const text = this.#serialiseWholeState(present);
    if (subscriberCount > 1) this.#wholeStateCache.store(present, text);
    return { text, version: present, isEarlier: false };
  }

  #serialiseWholeState({ reply, isBase }: AppVersion): Text {
    const { part, failure } = reply; // The app's state, or why it is unavailable.
    const fields = { part: part && inFormat(part, this.#format), failure, base: isBase ? true : undefined };
    return this.#serialise(fields);
  }

  /** Serialises the difference of two states. Equal states give an empty patch, as the subscriber expects a reply. */
  #serialisePatch(before: AnyPart | undefined, after: AnyPart | undefined): Text {
    const patch = before && after ? patchOf(before, after, this.#format.columns) : undefined;
    return this.#serialise({ patch: patch ?? {} });
  }

  /** Returns one line of JSON, or an array of pieces if the line is long. Subscribers of 0.2.0 always get one line. */
  #serialise(fields: { readonly patch: PartPatch | undefined } | { readonly part: AnyPart | undefined }): Text {
    const line = JSON.stringify({ app: this.#app, ...fields });
    if (line.length <= PIECE_CHARS || this.#format.isLegacy) return line;
    const pieces: string[] = [];
    for (let at = 0; at < line.length; at += PIECE_CHARS)
      pieces.push(JSON.stringify({ piece: this.#app, text: line.slice(at, at + PIECE_CHARS) }));
    return pieces;
  }
}

/** Adapts a state for a subscriber of 0.2.0 (`isLegacy`), or reduces its rows to the subscriber's columns. */
export function inFormat(part: AnyPart, { columns, isLegacy }: AppFormat): AnyPart {
  if (isLegacy) return legacyPart(part);
  return columns === undefined ? part : shortPart(part, columns);
}
