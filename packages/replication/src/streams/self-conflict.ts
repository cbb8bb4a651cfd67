/**
 * Detects that this process has been superseded by a later one with the same node id. Other members that know the later
 * process say so on every stream, and refuse this one:
 *
 *   valid ──told: a later process runs──► contested ──told again after `supersededAfterMs`──► superseded, until the other ends
 *     └──────── told: a later process ran and is gone ◄──────┴───────────────────────┘
 *                                     └──► the driver restarts this process with a higher boot number
 *
 * The delay is needed because streams of a dead process look open for some seconds, and an old copy of its disk may
 * have been started meanwhile. A superseded process does not restart by itself, or two copies would take turns for
 * ever. It takes over again once the other process is gone.
 */
import type { Now } from "@patina/base";
import type { Start } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { isLater } from "./name-conflict.js";
import type { AgentEvent } from "../protocol.js";

export class SelfConflict {
  readonly #self: Start;
  readonly #config: AgentConfig;
  #firstToldMs: number | undefined;
  #supersededBy: Start | undefined;

  constructor(self: Start, config: AgentConfig) {
    this.#self = self;
    this.#config = config;
  }

  /** The later process that has superseded this one, if any. */
  get supersededBy(): Start | undefined {
    return this.#supersededBy;
  }

  /**
   * Whether another member has ever reported a later process. Then a missing answer does not mean that there are no
   * other members.
   */
  get isContested(): boolean {
    return this.#firstToldMs !== undefined;
  }

  /** Another process with this node's id has announced its start on a stream. If it is later, there is nothing to wait for. */
  onMet(other: Start, now: Now): AgentEvent[] {
    if (this.isCredible(other, now)) this.#firstToldMs ??= -Infinity;
    return this.onOutlived(other, true, now);
  }

  /** A member reports a later start of this node: it is running (`isThere`), or was. */
  onOutlived(later: Start, isThere: boolean, now: Now): AgentEvent[] {
    if (!this.isCredible(later, now)) return [];
    const { monotonicMs } = now;
    const { boot, address } = later;
    if (!isThere) return [{ kind: "outlived", boot }];
    this.#firstToldMs ??= monotonicMs;
    if (monotonicMs - this.#firstToldMs < this.#config.supersededAfterMs) return [];
    const isNews = this.#supersededBy === undefined;
    if (this.#supersededBy === undefined || isLater(later, this.#supersededBy)) this.#supersededBy = { boot, address };
    return isNews ? [{ kind: "doubled", boot, address }] : [];
  }

  /**
   * Whether this is a later start. Starts from the future are ignored: with a boot number above such a start, the other members
   * would refuse this node for good.
   */
  isCredible(start: Start, { wallMs }: Now): boolean {
    return isLater(start, this.#self) && start.boot <= wallMs + this.#config.membership.bootAheadMs;
  }
}
