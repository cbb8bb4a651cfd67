/**
 * Many agents may subscribe to the same app in the same format (a "topic"). This class serialises each message once for
 * all of them. A message has either the app's whole state, in the field `part`, or a `patch` from an earlier version.
 */
import type { Clock } from "../clock.js";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.js";
import { legacyPart, shortPart } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { AppFormat } from "./source.js";

/** One line of JSON, or for a long message one line per piece. The caller adds the line that ends the pieces. */
type Text = string | readonly string[];

/** One version of the app's state, which differs from the previous version. */
export interface AppVersion {
  reply: AppReply<AnyPart>;
  /** The subscriber keeps this version, so the next one can be sent as a patch. */
  readonly isBase: boolean;
}

export interface OutgoingUpdate {
  readonly text: Text;
  /** The version that the subscriber has after this message. */
  readonly version: AppVersion;
  /** The message holds an earlier version, so a patch has to follow. */
  readonly isEarlier: boolean;
}

/** A longer line is split into pieces, so that other apps' updates can be sent in between. */
export const PIECE_CHARS = 16 << 10;
/** Subscribers that arrive within this time share the pieces of one version, even if the app changes meanwhile. */
const PIECES_KEEP_MS = 10_000;

export class TopicMessages {
  readonly #app: string;
  readonly #format: AppFormat;
  readonly #clock: Clock;
  #cachedWholeState: Text | undefined;
  /** By the version that a subscriber has. */
  #cachedPatches: WeakMap<AppVersion, Text> | undefined;
  /** A whole state that is so costly to serialise that it is reused for a while, even if the app changes. */
  #recentLargeState: OutgoingUpdate | undefined;

  constructor(app: string, format: AppFormat, clock: Clock) {
    this.#app = app;
    this.#format = format;
    this.#clock = clock;
  }

  /** Call it when the app has a new version. */
  invalidate(): void {
    this.#cachedWholeState = undefined;
    this.#cachedPatches = undefined;
  }

  /** Stores the patch from the previous version, which the topic has already computed to detect the change. */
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
    const canBePatched = present.isBase;
    // If 100 workers subscribe to a large, busy app within seconds, all get the same whole state, and then a patch.
    const shared = this.#recentLargeState;
    if (shared !== undefined && canBePatched) return { ...shared, isEarlier: shared.version !== present };

    const { part, failure } = present.reply; // The app's state, or why it is unavailable.
    const fields = { part: part && inFormat(part, this.#format), failure, base: canBePatched ? true : undefined };
    const text = this.#cachedWholeState ?? this.#serialise(fields);
    const update = { text, version: present, isEarlier: false };
    if (subscriberCount > 1) this.#cacheWholeState(update);
    return update;
  }

  #cacheWholeState(update: OutgoingUpdate): void {
    const isInPieces = typeof update.text !== "string";
    // An outdated state is useful only if a patch can bring it up to date.
    const shouldOutliveChanges = isInPieces && update.version.isBase;
    if (shouldOutliveChanges) {
      this.#recentLargeState = update;
      this.#clock.after(PIECES_KEEP_MS, () => (this.#recentLargeState = undefined));
    } else {
      this.#cachedWholeState = update.text;
    }
  }

  /** Equal states give an empty patch, because the subscriber still expects a reply. */
  #serialisePatch(before: AnyPart | undefined, after: AnyPart | undefined): Text {
    const patch = before && after ? patchOf(before, after, this.#format.columns) : undefined;
    return this.#serialise({ patch: patch ?? {} });
  }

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
