/**
 * Reassembles the messages of one link connection into whole app states. The sender splits long messages into pieces,
 * and sends changes as patches against the previous state. A state is returned only once all of it has arrived, so no
 * client sees half of an update.
 *
 *   { app, part }           a whole state (a region's `Part` of the app); with `base: true`, patches of it may follow
 *   { app, patch }          a change to the app's previous state
 *   { piece: app, text }    some JSON text of a long message; the last piece also has `end`
 *   { forget: app }         no further patch or piece of this app follows
 */
import { assert, must } from "@patina/base";
import type { AppReply, LinkReply, WireReply } from "../wire/messages.js";
import { applyPatch } from "../wire/patch.js";

/** Limits the total size of partly received messages. An agent sends far less, because each region limits its apps. */
const PIECES_CHARS_MAX = 384 << 20;

export class Receiver<Part> {
  /** The states that the agent's next patches refer to. */
  readonly #bases = new Map<string, Part>();
  /** The text that has arrived so far, by app. */
  readonly #pieces = new Map<string, string>();
  #chars = 0;

  /** Returns the reply that this message completes, if any. Throws if the message does not fit the earlier ones. */
  take(reply: Exclude<WireReply<Part>, { readonly mark: number }>): LinkReply<Part> | undefined {
    if ("forget" in reply) {
      this.#bases.delete(reply.forget);
      this.#takeText(reply.forget); // Discards an unfinished message.
      return undefined;
    }
    if (!("piece" in reply)) return "app" in reply ? this.#applyAndRemember(reply) : reply;
    this.#chars += reply.text.length;
    assert(this.#chars <= PIECES_CHARS_MAX, "the texts under way are within their limit");
    this.#pieces.set(reply.piece, (this.#pieces.get(reply.piece) ?? "") + reply.text);
    if (reply.end === undefined) return undefined;
    const state = this.#applyAndRemember(JSON.parse(this.#takeText(reply.piece)) as AppReply<Part>);
    // With `end: "base"`, the state is already outdated, and is only stored for the patch that follows.
    return reply.end === "state" ? state : undefined;
  }

  #takeText(app: string): string {
    const text = this.#pieces.get(app) ?? "";
    this.#pieces.delete(app);
    this.#chars -= text.length;
    return text;
  }

  #applyAndRemember(reply: Extract<WireReply<Part>, { readonly app: string }>): AppReply<Part> {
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
