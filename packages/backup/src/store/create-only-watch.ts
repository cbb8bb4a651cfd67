/**
 * Patina relies on the If-None-Match header to keep S3 from overwriting objects. This watch detects a bucket that stops
 * respecting the header while the agent runs, as Ceph does once versioning is enabled. Writes still succeed in that
 * case, so only an explicit test reveals it. The members take turns at the test, so a large cluster sends no more
 * requests than a small one.
 */
import type { CheckpointStore } from "@patina/checkpoint";
import { everySecondsWithoutOverlap, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/** In each period of this length, one member of each cluster tests the store. */
export const CREATE_ONLY_TEST_EVERY_MS = 60_000;

interface Members {
  readonly self: string;
  /** The node ids of the other running members. */
  readonly others: () => readonly string[];
}

export class CreateOnlyWatch {
  readonly #objects: Pick<CheckpointStore, "createOnly">;
  readonly #log: Pick<Logger, "debug">;
  #stop: Stop | undefined;
  #period: number | undefined;

  constructor(objects: Pick<CheckpointStore, "createOnly">, log: Pick<Logger, "debug">) {
    this.#objects = objects;
    this.#log = log;
  }

  start(members: Members): void {
    this.#stop = everySecondsWithoutOverlap(1, async () => this.doWhatIsDue(members, systemNow().wallMs));
  }

  /**
   * Runs the test if it is this member's turn, and never throws. The first call always tests, which saves the agent's
   * first write from doing so.
   */
  async doWhatIsDue({ self, others }: Members, nowMs: number): Promise<void> {
    const lastPeriod = this.#period;
    const period = Math.floor(nowMs / CREATE_ONLY_TEST_EVERY_MS);
    if (period === lastPeriod) return;
    this.#period = period;
    const members = [self, ...others()].toSorted();
    if (lastPeriod !== undefined && members[period % members.length] !== self) return;
    // Failed requests are only logged here, because other checks report outages and denied access.
    await this.#objects.createOnly
      ?.run()
      .catch((err: unknown) => this.#log.debug({ err }, "cannot test whether the store respects If-None-Match"));
  }

  /** The message for `patina status`, or undefined if all is well. All agents produce the same text. */
  get fault(): string | undefined {
    const fault = this.#objects.createOnly?.lastOverwriteError;
    if (fault === undefined) return undefined;
    return `${fault.message}. Checkpoints continue, but restore commands refuse this URL. To accept the store and run one restore at a time, run \`patina fleet init --checkpoints '${String(fault.details["accepting"])}'\` and \`patina fleet renew\`, and join each host with its new file`;
  }

  close(): void {
    this.#stop?.();
  }
}
