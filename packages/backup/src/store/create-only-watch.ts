/**
 * Notices a bucket that stops respecting If-None-Match while the agent runs, as Ceph's does once it has versioning. Writes go on
 * succeeding then, so only a test shows it. The members of a cluster take turns, and a large cluster costs no more than a small one.
 */
import type { CheckpointStore } from "@patina/checkpoint";
import { everySecondsAlone, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/** One member of each cluster tests the store in this time. */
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
    this.#stop = everySecondsAlone(1, async () => this.doWhatIsDue(members, systemNow().wallMs));
  }

  /** The first test takes the place of the one that the agent's first write would make. Does not throw. */
  async doWhatIsDue({ self, others }: Members, nowMs: number): Promise<void> {
    const [last, period] = [this.#period, Math.floor(nowMs / CREATE_ONLY_TEST_EVERY_MS)];
    if (period === last) return;
    this.#period = period;
    const members = [self, ...others()].toSorted();
    if (last !== undefined && members[period % members.length] !== self) return;
    // An outage or a refusal has findings of its own.
    await this.#objects.createOnly
      ?.run()
      .catch((err: unknown) => this.#log.debug({ err }, "cannot test whether the store respects If-None-Match"));
  }

  /** The fault in words, which are the same at all agents; undefined without one. */
  get fault(): string | undefined {
    const fault = this.#objects.createOnly?.fault;
    if (fault === undefined) return undefined;
    return `${fault.message}. Checkpoints continue, but restore commands refuse this URL. To accept the store and run one restore at a time, run \`patina fleet init --checkpoints '${String(fault.details["accepting"])}'\` and \`patina fleet renew\`, and join each host with its new file`;
  }

  close(): void {
    this.#stop?.();
  }
}
