/**
 * The long messages ("transfers") that a feed is sending to one subscriber, at most one for each app. They are sent in
 * pieces, round robin, so that a large app does not delay the others.
 *
 * A message holds one version of an app's state, and can be outdated in two ways. The app may change during the
 * transfer, or the feed may have reused pieces that it had cached for an earlier version. Either way the transfer runs
 * to its end, and its `changedMs` then tells the feed to send the missing changes.
 */
import type { PacedOutput } from "./paced-output.js";
import type { AppVersion, OutgoingUpdate } from "./topic-messages.js";

interface Transfer {
  readonly app: string;
  readonly pieces: readonly string[];
  sentCount: number;
  readonly version: AppVersion;
  /** The pieces were cached for an earlier version of the app, so a patch has to follow them. */
  readonly isEarlier: boolean;
  /** The time of the oldest change that the message contains. */
  readonly sinceMs: number;
  /** The time of the oldest change that the message lacks, if any. The feed sets it when the app changes. */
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
    // `base` tells the subscriber not to serve this older version, but only to apply the next patch to it.
    this.#output.send(JSON.stringify({ piece: app, text: "", end: isEarlier ? "base" : "state" }));
    return transfer;
  }
}
