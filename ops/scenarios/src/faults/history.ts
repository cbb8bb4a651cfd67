/** The writes that clients have sent to agents, with the outcome of each as its client knows it. */
import { AppError, type Holdings, holds } from "@patina/base";
import { systemNow } from "@patina/system";
import { until } from "@patina/testkit";
import type { Agent } from "./agents.ts";

/** The version that a write has created. */
export interface Committed {
  /** The database that issued the version. */
  readonly origin: string;
  /** Null if the write has changed nothing. */
  readonly version: number | null;
}

export interface Write {
  /** A unique text, which the written rows contain. */
  readonly id: string;
  readonly agent: Agent;
  /** The number of disks that the agent had lost before. */
  readonly disk: number;
  readonly sentMs: number;
  /** `unknown` if no answer has arrived: the write may have happened, or may happen later. */
  outcome: "unknown" | "acknowledged" | "refused";
  acknowledgedMs: number;
  committed: Committed | undefined;
  /** True if the only disks with this write were lost, so that its rows may be gone. */
  mayBeLost: boolean;
  /** True if a disk with this write was lost before all agents had it. An agent may then have answered without it. */
  wasLate: boolean;
}

export class History {
  readonly writes: Write[] = [];
  /** Why agents have refused writes, with the number of times. */
  readonly refusals = new Map<string, number>();
  readonly #open = new Set<Write>();

  /** Sends a write, and remembers its outcome. */
  async send(agent: Agent, request: (id: string) => Promise<Committed>): Promise<Write> {
    const write: Write = {
      id: `w${this.writes.length + 1}`,
      agent,
      disk: agent.disksLost,
      sentMs: systemNow().monotonicMs,
      outcome: "unknown",
      acknowledgedMs: Infinity,
      committed: undefined,
      mayBeLost: false,
      wasLate: false,
    };
    this.writes.push(write);
    this.#open.add(write);
    try {
      write.committed = await request(write.id);
      write.acknowledgedMs = systemNow().monotonicMs;
      write.outcome = "acknowledged";
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
      if (thrown.code === "agent-unreachable") return write;
      write.outcome = "refused";
      this.refusals.set(thrown.code, (this.refusals.get(thrown.code) ?? 0) + 1);
    } finally {
      this.#open.delete(write);
    }
    return write;
  }

  /** Waits until the clients of these writes have an answer, or have given up. */
  async untilOver(writes: readonly Write[]): Promise<void> {
    await until("writes are over", () => !writes.some((write) => this.#open.has(write)));
  }

  /** The acknowledged writes that must still be there. */
  get kept(): Write[] {
    return this.writes.filter(isKept);
  }

  count(outcome: Write["outcome"]): number {
    return this.writes.filter((write) => write.outcome === outcome).length;
  }
}

/** True if a disk with these versions has the write. A write that changed nothing is everywhere. */
export function isOn(disk: Holdings, { committed }: Write): boolean {
  if (committed === undefined) return false;
  return committed.version === null || holds(disk.get(committed.origin), committed.version);
}

export function isKept({ outcome, mayBeLost }: Write): boolean {
  return outcome === "acknowledged" && !mayBeLost;
}
