/**
 * Simulates the transaction status of one PostgreSQL session. There is no real transaction, because all queries are
 * read-only and each reads its own snapshot. Clients still see the states that they expect:
 *
 *   idle ── BEGIN ──► open ── any error ──► failed
 *
 * COMMIT and ROLLBACK lead back to `idle`, and ROLLBACK TO a savepoint leads back to `open`. A failed transaction
 * rejects all other commands.
 */
import { PostgresError } from "./errors.ts";

const STATUS_LETTERS = { idle: "I", open: "T", failed: "E" } as const;

export class TransactionStatus {
  #state: keyof typeof STATUS_LETTERS = "idle";

  /** The state as the ReadyForQuery message encodes it. */
  get letter(): string {
    return STATUS_LETTERS[this.#state];
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Applies a command, given by its tag such as BEGIN or SET, and returns the tag for the response. */
  apply(tag: string): string {
    if (tag === "COMMIT" || tag === "ROLLBACK") {
      const responseTag = this.#state === "failed" ? "ROLLBACK" : tag;
      this.#state = "idle";
      return responseTag;
    }
    if (/^(SAVEPOINT|RELEASE|ROLLBACK TO)$/.test(tag) && this.#state === "idle") {
      throw new PostgresError("25P01", `${tag} can only be used in transaction blocks`, "Send BEGIN first.");
    }
    // Transactions never write, so rolling back to a savepoint only has to clear the failed status.
    if (tag === "ROLLBACK TO") {
      this.#state = "open";
      return "ROLLBACK";
    }
    this.assertNotFailed();
    if (tag === "BEGIN") this.#state = "open";
    return tag;
  }

  onError(): void {
    if (this.#state === "open") this.#state = "failed";
  }

  assertNotFailed(): void {
    if (this.#state === "failed") throw new PostgresError("25P02", "current transaction is aborted", "Send ROLLBACK.");
  }
}
