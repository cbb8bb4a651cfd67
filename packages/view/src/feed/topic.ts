/** One app in one form, for all readers that want it so. It is read once for each change, and each text is made once. */
import { messageOf } from "@patina/base";
import type { AnyPart, AppReply, PartPatch } from "../wire/messages.js";
import { hasAge, machineCount, legacyPart, shortPart } from "../wire/parts.js";
import { patchOf } from "../wire/patch.js";
import type { FeedOptions, Wish } from "./source.js";

/** One line, or the lines with the pieces of a long one. The line that ends them is not among these. */
export type Text = string | readonly string[];

/** A state of the app that differs from the one before. */
export interface Edition {
  reply: AppReply<AnyPart>;
  /** Its reader keeps it, so the next state can be a patch. */
  readonly isBase: boolean;
}

export interface Sending {
  readonly text: Text;
  /** What the reader has afterwards. */
  readonly edition: Edition;
  /** It is not the present state, and a patch has to follow. */
  readonly isEarlier: boolean;
}

/** A longer line is cut into pieces, between which other apps pass. */
export const PIECE_CHARS = 16 << 10;
/** Fewer machines are sent whole. So are small apps that only a reader of all apps wants, since the feed would have to keep them all. */
const BASE_MACHINES_MIN = { followed: 3, listed: 33 };
/** Readers that come within this time share the pieces of one state, although the app changes meanwhile. */
const PIECES_KEEP_MS = 10_000;

export class Topic<Reader> {
  readonly app: string;
  readonly wish: Wish;
  readonly readers = new Set<Reader>();
  /** Readers that have named the app. The others follow all apps. */
  followers = 0;
  /** The time spent on reading and writing since somebody last set this to 0. */
  workedMs = 0;
  /** The source had no state to tell when it was last read. */
  isWithheld = false;
  readonly #options: FeedOptions;
  #present: Edition | undefined;
  #readMs = -Infinity;
  /** Texts that lead to the present edition: from nothing, and from earlier editions. */
  #whole: Text | undefined;
  #patches: WeakMap<Edition, Text> | undefined;
  #pieces: Sending | undefined;

  constructor(app: string, wish: Wish, options: FeedOptions) {
    this.app = app;
    this.wish = wish;
    this.#options = options;
  }

  /** False until the source has told the app's first state. */
  get isRead(): boolean {
    return this.#present !== undefined;
  }

  get machines(): number {
    const part = this.#present?.reply.part;
    return part === undefined ? 0 : machineCount(part);
  }

  /** Reads the app again. It begins an edition only if readers would see a difference. */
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

  /** The present state. Undefined if the source has none yet, or if the reader has it and `mustTell` is false. */
  news(has: Edition | undefined, mustTell: boolean): Edition | undefined {
    const last = this.#present?.reply;
    const isOutdated = last?.part === undefined || hasAge(last.part);
    if (last === undefined || (isOutdated && this.#options.clock.monotonicMs() > this.#readMs)) this.read();
    return this.#present === has && !mustTell ? undefined : this.#present;
  }

  /** What brings a reader from `has` to the `news`. */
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
