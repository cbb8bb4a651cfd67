/**
 * Reassembles the messages of one link connection into whole app states. The sender splits long messages into pieces,
 * and sends changes as patches against the previous state. A state is returned only once all of it has arrived, so no
 * client sees half of an update.
 *
 *   { app, part }           `part` is the app's whole state; with `base: true`, patches of it may follow
 *   { app, patch }          a change to the app's previous state
 *   { piece: app, text }    some JSON text of a long message; the last piece also has `end`
 *   { forget: app }         no further patch or piece of this app follows
 *
 * Other messages, such as the answer to a ping, pass through unchanged.
 */
import { assert, must } from "@patina/base";
import type { AppReply, LinkReply, WireReply } from "../wire/messages.ts";
import { applyPatch } from "../wire/patch.ts";

/** Limits the total size of partly received messages. An agent sends far less, because each region limits its apps. */
const PIECES_CHARS_MAX = 384 << 20;

/** The caller handles flow control (`mark`) itself. */
type Message<Part> = Exclude<WireReply<Part>, { readonly mark: number }>;
type StateOrPatch<Part> = Extract<WireReply<Part>, { readonly app: string }>;

export class Receiver<Part> {
  /** The states that the agent's next patches refer to. */
  readonly #bases = new Map<string, Part>();
  /** The text that has arrived so far, by app. */
  readonly #bufferedTexts = new Map<string, string>();
  #bufferedChars = 0;

  /** Returns the reply that this message completes, if any. Throws if the message does not fit the earlier ones. */
  reassemble(message: Message<Part>): LinkReply<Part> | undefined {
    if ("forget" in message) {
      const app = message.forget;
      this.#bases.delete(app);
      this.#removeBufferedText(app);
      return undefined;
    }
    if ("piece" in message) return this.#appendPiece(message.piece, message.text, message.end);
    if ("app" in message) return this.#applyAndRemember(message);
    return message;
  }

  #appendPiece(app: string, text: string, end: "state" | "base" | undefined): AppReply<Part> | undefined {
    this.#bufferedChars += text.length;
    assert(this.#bufferedChars <= PIECES_CHARS_MAX, "the texts under way are within their limit");
    this.#bufferedTexts.set(app, (this.#bufferedTexts.get(app) ?? "") + text);
    if (end === undefined) return undefined;

    const reassembled = JSON.parse(this.#removeBufferedText(app)) as AppReply<Part>;
    const state = this.#applyAndRemember(reassembled);
    // With `end: "base"`, the sender has reused the pieces of an outdated state. Clients must not see that state, so it
    // is only stored for the patch that follows.
    return end === "state" ? state : undefined;
  }

  #removeBufferedText(app: string): string {
    const text = this.#bufferedTexts.get(app) ?? "";
    this.#bufferedTexts.delete(app);
    this.#bufferedChars -= text.length;
    return text;
  }

  #applyAndRemember(reply: StateOrPatch<Part>): AppReply<Part> {
    const { app } = reply;
    if ("patch" in reply) {
      const part = applyPatch(must(this.#bases.get(app), "the state that a patch refers to"), reply.patch);
      this.#bases.set(app, part);
      return { app, part };
    }
    if (reply.base === true && reply.part !== undefined) this.#bases.set(app, reply.part);
    else this.#bases.delete(app);
    return reply;
  }
}
