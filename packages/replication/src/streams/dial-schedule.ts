/**
 * An agent keeps connections (streams) open to other members, but dials only a few at a time. This class decides which
 * members to dial next, and how long to back off after a failure.
 *
 * A member is wanted while this agent should keep a stream to it. A wanted member without a stream waits in a queue
 * until there is room for another dial. When its stream closes, a timer queues it again. The delay doubles with each
 * failure in a row: by default 100 ms, 200 ms and so on, up to 5 s.
 */
import type { NodeId } from "@patina/base";
import type { AgentConfig } from "../config.ts";
import type { Effect } from "../protocol.ts";

/** The count of failures that gives the longest backoff. A stream that either end rejects gets this count at once. */
const FAILURES_OF_REFUSED = 16;

export class DialSchedule {
  readonly #config: AgentConfig;
  readonly #wantedAddresses = new Map<NodeId, string>();
  readonly #queue = new Set<NodeId>();
  /** Failures in a row, per member. The closing of a working stream counts as the first. */
  readonly #failures = new Map<NodeId, number>();
  /** Each member has at most one timer, however often it is dialed meanwhile. */
  readonly #withRedialTimer = new Set<NodeId>();

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  get wantedAddresses(): ReadonlyMap<NodeId, string> {
    return this.#wantedAddresses;
  }

  want(node: NodeId, address: string): void {
    this.#wantedAddresses.set(node, address);
  }

  forget(node: NodeId): void {
    this.#wantedAddresses.delete(node);
    this.#failures.delete(node);
    this.#queue.delete(node);
  }

  enqueueIfWanted(node: NodeId): void {
    if (this.#wantedAddresses.has(node)) this.#queue.add(node);
  }

  get isQueueEmpty(): boolean {
    return this.#queue.size === 0;
  }

  /** Takes up to `count` members, fewest failures first. `reachable` members have dialled us, and so can wait. */
  dequeue(count: number, reachable: ReadonlySet<NodeId>): NodeId[] {
    const rank = (node: NodeId): number => (reachable.has(node) ? Number.MAX_VALUE : (this.#failures.get(node) ?? 0));
    const nodes = [...this.#queue].sort((a, b) => rank(a) - rank(b)).slice(0, count);
    for (const node of nodes) this.#queue.delete(node);
    return nodes;
  }

  /**
   * Counts a closed stream or a failed dial. `timers` is empty if the member already has a redial timer.
   * `wasFirstRedial` marks the second failure in a row, so that the caller reports an outage only once.
   */
  onFailure(node: NodeId): { readonly wasFirstRedial: boolean; readonly timers: Effect[] } {
    const earlierFailures = this.#failures.get(node) ?? 0;
    this.#failures.set(node, earlierFailures + 1);
    const wasFirstRedial = earlierFailures === 1;
    if (this.#withRedialTimer.has(node)) return { wasFirstRedial, timers: [] };
    this.#withRedialTimer.add(node);
    const { redialMinMs, redialMaxMs } = this.#config;
    const afterMs = Math.min(redialMaxMs, redialMinMs * 2 ** Math.min(earlierFailures, FAILURES_OF_REFUSED));
    return { wasFirstRedial, timers: [{ kind: "wake", afterMs, timer: { kind: "redial", node } }] };
  }

  onRedialTimer(node: NodeId): void {
    this.#withRedialTimer.delete(node);
  }

  useLongestBackoff(node: NodeId): void {
    this.#failures.set(node, FAILURES_OF_REFUSED);
  }

  resetBackoff(node: NodeId): void {
    this.#failures.delete(node);
  }

  resetAllBackoffs(): void {
    this.#failures.clear();
  }
}
