/** Polls peers on their gossip ports for their progress in a restore. Each has its own loop, so none delays another. */
import { setTimeout as delay } from "node:timers/promises";
import { isOverdue, sighted, type Sighting, type Sightings } from "@patina/backup";
import type { ClusterId } from "@patina/base";
import type { Member } from "@patina/membership";
import { monotonicMs } from "@patina/system";
import { askProgress } from "../io/generation-question.ts";
import type { TurnContext } from "./turn-context.ts";

const PAUSE_MS = {
  /** The next turn waits for a peer that is restarting, and a closed port is cheap to try. */
  restarting: 100,
  usual: 400,
  /** An agent may stay out of line for days. */
  relaxed: 1000,
} as const;

/** The most peers that an agent asks whether any has switched. */
export const SURVEYED_MAX = 16;

export class PeerPolls {
  isRelaxed = false;
  readonly #context: TurnContext;
  readonly #question: { readonly restored: ClusterId; readonly isSuspicion?: boolean };
  readonly #sightings: Record<string, Sighting>;
  /** Gossip addresses by node id. A peer without an address counts as silent. */
  #targets = new Map<string, string | undefined>();
  readonly #polling = new Set<string>();

  constructor(
    context: TurnContext,
    { generation, ...rest }: { readonly generation: number; readonly isSuspicion?: boolean },
    earlier: Sightings = {},
  ) {
    this.#context = context;
    this.#question = { ...rest, restored: { name: context.database.cluster.name, generation } };
    this.#sightings = { ...earlier };
  }

  /** A peer that is no longer polled keeps its last sighting. */
  get sightings(): Sightings {
    return this.#sightings;
  }

  setTargets(nodes: readonly string[], members: ReadonlyMap<string, Member>): void {
    this.#targets = new Map(nodes.map((node) => [node, members.get(node)?.address]));
    for (const node of nodes) if (!this.#polling.has(node)) void this.#poll(node);
  }

  stop(): void {
    this.#targets.clear();
  }

  async #poll(node: string): Promise<void> {
    this.#polling.add(node);
    while (this.#targets.has(node)) {
      const address = this.#targets.get(node);
      const question = { ...this.#question, credentials: this.#context.security?.credentials };
      const progress = address === undefined ? "silent" : await askProgress(address, question);
      const sighting = sighted(this.#sightings[node], progress, monotonicMs());
      this.#sightings[node] = sighting;
      await delay(this.#pauseAfter(sighting), undefined, { ref: false });
    }
    this.#polling.delete(node);
  }

  #pauseAfter(sighting: Sighting): number {
    if (this.isRelaxed) return PAUSE_MS.relaxed;
    return sighting.progress === "exited" && !isOverdue(sighting, monotonicMs()) ? PAUSE_MS.restarting : PAUSE_MS.usual;
  }
}
