/**
 * A topic is one app in one format, shared by all of a feed's subscribers ("readers") that want it in that format. The
 * topic reads the app once per change, and serialises each message once, however many subscribers there are. A
 * subscriber that holds an earlier version gets a patch, and any other gets the whole state.
 */
import { messageOf } from "@patina/base";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.js";
import { hasAge, machineCount, legacyPart, shortPart } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { FeedOptions, Wish } from "./source.js";

/** A message: either one line, or the lines that carry the pieces of a long message, without the closing line. */
export type Text = string | readonly string[];

/** One version of the app's state, which differs from the previous version. */
export interface Edition {
  reply: AppReply<AnyPart>;
  /** The subscriber keeps this version, so the next one can be sent as a patch. */
  readonly isBase: boolean;
}

export interface Sending {
  readonly text: Text;
  /** The version that the subscriber has after this message. */
  readonly edition: Edition;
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
  readonly wish: Wish;
  readonly readers = new Set<Reader>();
  /** The number of subscribers that have named this app. The others subscribe to all apps. */
  followers = 0;
  /** The time spent reading and serialising since `Topics` last reset it. It determines the app's rate limit. */
  workedMs = 0;
  /** The source was still waiting for the app when it was last read. */
  isWithheld = false;
  readonly #options: FeedOptions;
  #present: Edition | undefined;
  #readMs = -Infinity;
  /** Cached messages for the present version: the whole state, and the patches from earlier versions. */
  #whole: Text | undefined;
  #patches: WeakMap<Edition, Text> | undefined;
  #pieces: Sending | undefined;

  constructor(app: string, wish: Wish, options: FeedOptions) {
    this.app = app;
    this.wish = wish;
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
      this.#take(this.#options.source.replyOf(this.app, this.wish));
    } catch (thrown) {
      this.#fail(thrown);
    }
    this.workedMs += clock.monotonicMs() - this.#readMs;
  }

  /** Whether its first state is likely to need pieces. */
  isLarge(): boolean {
    this.news(undefined, true);
    return this.machines >= BASE_MACHINES_MIN.listed;
  }

  /**
   * The present version. Undefined if the source has none yet, or if the subscriber already `has` it and `mustSend` is
   * false.
   */
  news(has: Edition | undefined, mustTell: boolean): Edition | undefined {
    const last = this.#present?.reply;
    const isOutdated = last?.part === undefined || hasAge(last.part);
    if (last === undefined || (isOutdated && this.#options.clock.monotonicMs() > this.#readMs)) this.read();
    return this.#present === has && !mustTell ? undefined : this.#present;
  }

  /** The message that brings a subscriber from the version that it `has` to the present one. */
  next(has: Edition | undefined, mustTell: boolean): Sending | undefined {
    const { clock } = this.#options;
    const present = this.news(has, mustTell);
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

  #take(reply: AppReply<AnyPart> | undefined): void {
    this.isWithheld = reply === undefined;
    if (reply === undefined) return;
    const [before, { part }] = [this.#present, reply];
    const patch = before?.reply.part && part && patchOf(before.reply.part, part, this.wish.columns);
    const isSame = part ? before?.reply.part !== undefined && !patch : before?.reply.failure === reply.failure;
    // The new rows replace the equal old ones, so that the next comparison finds the same objects.
    if (before !== undefined && isSame) return void (before.reply = reply);
    const least = BASE_MACHINES_MIN[this.followers > 0 ? "followed" : "listed"];
    const isBase = !this.wish.isLegacy && part !== undefined && machineCount(part) >= least;
    this.#begin({ reply, isBase });
    if (before?.isBase === true && isBase) this.#patches = new WeakMap([[before, this.#textOf({ patch })]]);
  }

  #fail(thrown: unknown): Edition {
    return this.#begin({ reply: { app: this.app, failure: messageOf(thrown) }, isBase: false });
  }

  #begin(edition: Edition): Edition {
    [this.#present, this.#whole, this.#patches] = [edition, undefined, undefined];
    return edition;
  }

  #sending(text: Text, edition: Edition): Sending {
    return { text, edition, isEarlier: false };
  }

  #patchText(has: Edition, present: Edition): Text {
    const [before, after] = [has.reply.part, present.reply.part];
    const text =
      this.#patches?.get(has) ??
      this.#textOf({ patch: (before && after && patchOf(before, after, this.wish.columns)) ?? {} });
    if (this.readers.size > 1) (this.#patches ??= new WeakMap()).set(has, text);
    else this.#patches = undefined;
    return text;
  }

  #wholeOf(present: Edition): Sending {
    const pieces = this.#pieces;
    if (pieces !== undefined && present.isBase) return { ...pieces, isEarlier: pieces.edition !== present };
    const { part, failure } = present.reply;
    const fields = { part: part && formOf(part, this.wish), failure, base: present.isBase || undefined };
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
    if (line.length <= PIECE_CHARS || this.wish.isLegacy) return line;
    return Array.from({ length: Math.ceil(line.length / PIECE_CHARS) }, (_, n) =>
      JSON.stringify({ piece: this.app, text: line.slice(n * PIECE_CHARS, (n + 1) * PIECE_CHARS) }),
    );
  }
}

export function formOf(part: AnyPart, { columns, isLegacy }: Wish): AnyPart {
  if (isLegacy) return legacyPart(part);
  return columns === undefined ? part : shortPart(part, columns);
}
