/**
 * Counts rejected datagrams by reason, such as a wrong key, so that the main thread can report them. It runs in the
 * membership thread, and sends the counts at most ten times a second, so that a flood of datagrams does not become a
 * flood of messages between the threads.
 */
import type { RefusedInput } from "@patina/replication";

const REPORT_EVERY_MS = 100;

export class Refusals {
  readonly #report: (refused: RefusedInput[]) => void;
  /** Reasons are a few fixed texts, so the map stays small. Each entry names the last sender only. */
  readonly #byReason = new Map<string, RefusedInput>();

  constructor(report: (refused: RefusedInput[]) => void) {
    this.#report = report;
  }

  note(from: string, reason: string): void {
    if (this.#byReason.size === 0) setTimeout(() => this.#flush(), REPORT_EVERY_MS);
    const times = (this.#byReason.get(reason)?.times ?? 0) + 1;
    this.#byReason.set(reason, { kind: "refused", transport: "datagram", from, reason, times });
  }

  #flush(): void {
    const refused = [...this.#byReason.values()];
    this.#byReason.clear();
    this.#report(refused);
  }
}
