/**
 * When an agent pushes apps to a subscribing agent, one message about an app with 10,000 machines could hold up the
 * connection. Such a message is therefore sent in pieces, as a "transfer". This class holds one subscriber's transfers,
 * at most one for each app, and sends their pieces round robin.
 *
 * A transfer runs to its end even if its content is outdated. The caller, `Outbox`, then sees that `changedMs` is set,
 * and sends the missing changes as a patch. The content can be outdated in two ways:
 * - The app changes during the transfer. `Outbox` then sets `changedMs`.
 * - The pieces were cached for another subscriber before the app's last change (`isEarlier`). `start` then sets
 *   `changedMs`.
 */
import type { PacedOutput } from "./paced-output.js";
import type { AppVersion, OutgoingUpdate } from "./topic-messages.js";

interface Transfer {
  readonly app: string;
  readonly pieces: readonly string[];
  sentCount: number;
  /** The state of the app that the subscriber has once all pieces have arrived. */
  readonly version: AppVersion;
  /** The pieces were cached for an earlier version of the app, so a patch has to follow them. */
  readonly isEarlier: boolean;
  /** Since when the subscriber has been waiting for this update. */
  readonly sinceMs: number;
  /** Since when the subscriber has been waiting for changes that the pieces lack. Undefined if they lack none. */
  changedMs: number | undefined;
}

export class Transfers {
  /** In the order in which the transfers send their next piece. Deleting an entry cancels its transfer. */
  readonly byApp = new Map<string, Transfer>();
  readonly #output: PacedOutput;

  constructor(output: PacedOutput) {
    this.#output = output;
  }

  start(app: string, pieces: readonly string[], { version, isEarlier }: OutgoingUpdate, sinceMs: number): void {
    // Outdated pieces do not end the subscriber's wait, so the patch that follows them inherits its start time.
    const changedMs = isEarlier ? sinceMs : undefined;
    this.byApp.set(app, { app, pieces, sentCount: 0, version, isEarlier, sinceMs, changedMs });
  }

  /** Sends one piece of the first transfer. Returns that transfer if it is finished, and otherwise requeues it. */
  sendNextPiece(): Transfer | undefined {
    const [transfer] = this.byApp.values();
    if (transfer === undefined) return undefined;
    const { app, pieces, isEarlier } = transfer;
    this.byApp.delete(app);
    this.#output.sendPiece(pieces[transfer.sentCount++] ?? "");
    if (transfer.sentCount < pieces.length) {
      this.byApp.set(app, transfer);
      return undefined;
    }
    // An empty piece ends the message. With `state`, the subscriber serves the content to its clients. With `base`, it
    // only stores the content, which was outdated before the transfer began, and applies the next patch to it.
    this.#output.send(JSON.stringify({ piece: app, text: "", end: isEarlier ? "base" : "state" }));
    return transfer;
  }
}
