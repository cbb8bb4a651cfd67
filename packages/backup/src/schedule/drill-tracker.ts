/**
 * Runs an agent's test restores ("drills"), and remembers a failure until any member of the cluster passes one. Members
 * announce a success in a replicated table, as a note with the level `verified`.
 */
import { asAppError } from "@patina/base";
import { isOutage, type Proof } from "@patina/checkpoint";
import { isRequestError } from "../checkpoints.ts";
import type { UpkeepOptions } from "./upkeep-options.ts";

export class DrillTracker {
  readonly #options: Pick<UpkeepOptions, "drill" | "notes">;
  /** The last failure. It is obsolete once `#announcedSuccesses()` no longer returns `successesThen`. */
  #failure: { readonly reason: string; readonly successesThen: string } | undefined;

  constructor(options: Pick<UpkeepOptions, "drill" | "notes">) {
    this.#options = options;
  }

  /** Tests the checkpoint `id`, and returns the record of the successful test. */
  async run(id: string): Promise<Proof> {
    try {
      const proof = await this.#options.drill(id);
      this.#failure = undefined;
      return proof;
    } catch (thrown) {
      // A rejected request or an unreachable store does not mean that anything is wrong with the backup.
      if (!isRequestError(thrown) && !isOutage(thrown))
        this.#failure = { reason: asAppError(thrown).message, successesThen: this.#announcedSuccesses() };
      throw thrown;
    }
  }

  /** Why this agent's last test restore failed, unless one has passed since. */
  get whyFailed(): string | undefined {
    const successesNow = this.#announcedSuccesses();
    return this.#failure?.successesThen === successesNow ? this.#failure.reason : undefined;
  }

  /** A text that changes whenever any member announces a successful test restore. */
  #announcedSuccesses(): string {
    return JSON.stringify(this.#options.notes().filter(({ level }) => level === "verified"));
  }
}
