/**
 * A topic is one app in one format, shared by all of a feed's subscribers ("readers") that want it in that format. The
 * topic reads the app once per change, and serialises each message once, however many subscribers there are. A
 * subscriber that holds an earlier version gets a patch, and any other gets the whole state.
 */
import { messageOf } from "@patina/base";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.js";
import { hasAge, machineCount, legacyPart, shortPart } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { FeedOptions, AppFormat } from "./source.js";

/** A message: either one line, or the lines that carry the pieces of a long message, without the closing line. */
export type Text = string | readonly string[];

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
/**
 * An app with fewer machines is always sent whole. The limit is higher if only subscribers to all apps want it, because
 * patches would require the feed to keep every app in memory.
 */
const BASE_MACHINES_MIN = { followed: 3, listed: 33 };
/** Subscribers that arrive within this time share the pieces of one version, even if the app changes meanwhile. */
const PIECES_KEEP_MS = 10_000;

export class Topic<Reader> {
  readonly app: string;
  readonly format: AppFormat;
  readonly readers = new Set<Reader>();
  /** The number of subscribers that have named this app. The others subscribe to all apps. */
  followers = 0;
  /** The time spent reading and serialising since `Topics` last reset it. It determines the app's rate limit. */
  workedMs = 0;
  /** The source was still waiting for the app when it was last read. */
  isWithheld = false;
  readonly #options: FeedOptions;
  #present: AppVersion | undefined;
  #readMs = -Infinity;
  /** Cached messages for the present version: the whole state, and the patches from earlier versions. */
  #whole: Text | undefined;
  #patches: WeakMap<AppVersion, Text> | undefined;
  /** A long whole state that new subscribers share for `PIECES_KEEP_MS`. It may belong to an earlier version. */
  #pieces: OutgoingUpdate | undefined;

  constructor(app: string, format: AppFormat, options: FeedOptions) {
    this.app = app;
    this.format = format;
    this.#options = options;
  }

  /** False until the source has supplied the app's first state. */
  get isRead(): boolean {
    return this.#present !== undefined;
  }

  get machines(): number {
    const part = this.#present?.reply.part;
    return part === undefined ? 0 : machineCount(part);
  }

  /** Reads the app again, and creates a new version only if subscribers would see a difference. */
  read(): void {
    const { clock } = this.#options;
    this.#readMs = clock.monotonicMs();
    try {
      this.#take(this.#options.source.replyOf(this.app, this.format));
    } catch (thrown) {
      this.#fail(thrown);
    }
    this.workedMs += clock.monotonicMs() - this.#readMs;
  }

  /** Whether its first state is likely to need pieces. */
  isLarge(): boolean {
    // This call makes sure that the app has been read.
    this.versionToSend(undefined, true);
    return this.machines >= BASE_MACHINES_MIN.listed;
  }

  /**
   * The present version. Undefined if the source has none yet, or if the subscriber already `has` it and `mustSend` is
   * false.
   */
  versionToSend(has: AppVersion | undefined, mustSend: boolean): AppVersion | undefined {
    const last = this.#present?.reply;
    // A failure, or a state that includes an age, is valid only at the moment of its reading, and must be read again.
    const isOutdated = last?.part === undefined || hasAge(last.part);
    if (last === undefined || (isOutdated && this.#options.clock.monotonicMs() > this.#readMs)) this.read();
    return this.#present === has && !mustSend ? undefined : this.#present;
  }

  /** The message that brings a subscriber from the version that it `has` to the present one. */
  next(has: AppVersion | undefined, mustSend: boolean): OutgoingUpdate | undefined {
    const { clock } = this.#options;
    const present = this.versionToSend(has, mustSend);
    if (present === undefined) return undefined;
    const beganMs = clock.monotonicMs();
    try {
      if (has?.isBase === true && present.isBase) return this.#sending(this.#patchText(has, present), present);
      return this.#wholeOf(present);
    } catch (thrown) {
      const failed = this.#fail(thrown);
      return this.#sending(JSON.stringify(failed.reply), failed);
    } finally {
      this.workedMs += clock.monotonicMs() - beganMs;
    }
  }

  /** Makes the source's reply the present version. `reply` is undefined while the source is waiting for the app. */
  #take(reply: AppReply<AnyPart> | undefined): void {
    this.isWithheld = reply === undefined;
    if (reply === undefined) return;
    const before = this.#present;
    const { part } = reply;
    // A reply has either a state (`part`) or a failure. Two states are the same if there is no patch between them, and
    // two failures if their texts are equal.
    const patch = before?.reply.part && part && patchOf(before.reply.part, part, this.format.columns);
    const isSame = part ? before?.reply.part !== undefined && !patch : before?.reply.failure === reply.failure;
    // The new rows replace the equal old ones, so that the next comparison finds the same objects.
    if (before !== undefined && isSame) return void (before.reply = reply);
    const machinesMin = BASE_MACHINES_MIN[this.followers > 0 ? "followed" : "listed"];
    const isBase = !this.format.isLegacy && part !== undefined && machineCount(part) >= machinesMin;
    this.#setPresent({ reply, isBase });
    if (before?.isBase === true && isBase) this.#patches = new WeakMap([[before, this.#textOf({ patch })]]);
  }

  #fail(thrown: unknown): AppVersion {
    return this.#setPresent({ reply: { app: this.app, failure: messageOf(thrown) }, isBase: false });
  }

  #setPresent(version: AppVersion): AppVersion {
    this.#present = version;
    this.#whole = undefined;
    this.#patches = undefined;
    return version;
  }

  #sending(text: Text, version: AppVersion): OutgoingUpdate {
    return { text, version, isEarlier: false };
  }

  #patchText(has: AppVersion, present: AppVersion): Text {
    const before = has.reply.part;
    const after = present.reply.part;
    const text =
      this.#patches?.get(has) ??
      this.#textOf({ patch: (before && after && patchOf(before, after, this.format.columns)) ?? {} });
    // The text is cached only if another subscriber could use it.
    if (this.readers.size > 1) (this.#patches ??= new WeakMap()).set(has, text);
    else this.#patches = undefined;
    return text;
  }

  /**
   * Returns the message with the whole state. Cached pieces of an earlier version are used if a patch can follow them.
   */
  #wholeOf(present: AppVersion): OutgoingUpdate {
    const pieces = this.#pieces;
    if (pieces !== undefined && present.isBase) return { ...pieces, isEarlier: pieces.version !== present };
    const { part, failure } = present.reply;
    const fields = { part: part && inFormat(part, this.format), failure, base: present.isBase || undefined };
    const sending = this.#sending(this.#whole ?? this.#textOf(fields), present);
    if (this.readers.size < 2) return sending;
    if (typeof sending.text === "string" || !present.isBase) this.#whole = sending.text;
    else {
      this.#pieces = sending;
      this.#options.clock.after(PIECES_KEEP_MS, () => (this.#pieces = undefined));
    }
    return sending;
  }

  #textOf(fields: { readonly patch: PartPatch | undefined } | { readonly part: AnyPart | undefined }): Text {
    const line = JSON.stringify({ app: this.app, ...fields });
    if (line.length <= PIECE_CHARS || this.format.isLegacy) return line;
    return Array.from({ length: Math.ceil(line.length / PIECE_CHARS) }, (_, n) =>
      JSON.stringify({ piece: this.app, text: line.slice(n * PIECE_CHARS, (n + 1) * PIECE_CHARS) }),
    );
  }
}

export function inFormat(part: AnyPart, { columns, isLegacy }: AppFormat): AnyPart {
  if (isLegacy) return legacyPart(part);
  return columns === undefined ? part : shortPart(part, columns);
}
