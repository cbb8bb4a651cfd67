/**
 * Decides whose leased rows a restore can keep. An agent that has missed a restore may still have the bad rows that the
 * restore removed, so normally only the newest generation counts. Just after the previous restore, however, agents in
 * an older generation may merely be about to switch, and their rows are the ones that lookups return.
 */
import { oldestKeptGeneration } from "@patina/backup";
import type { GenerationRecord } from "@patina/checkpoint";

export interface LeaseHolder {
  readonly node: string;
  readonly generation: number;
  /** Whether the agent reports that it is about to switch to the previous restore. */
  readonly isSwitching: boolean;
}

export type PreviousRestore = Pick<GenerationRecord, "parent" | "running" | "keepLeased" | "keepLeasedFrom">;

export interface LeaseSources<Agent> {
  /** The running agents whose rows are kept. The newest generation comes last, so that its rows prevail. */
  readonly kept: readonly Agent[];
  /** Those of `kept` whose rows the previous restore is about to revert. */
  readonly unreverted: readonly Agent[];
  /** The running agents whose rows are not kept. */
  readonly outdated: readonly Agent[];
  /** The field of that name in the generation's record. It also covers agents that do not respond. */
  readonly keepLeasedFrom: Record<string, number>;
}

/** `parent` is the generation that the new restore ends, and `previous` is the restore that began it. */
export function leaseSources<Agent extends LeaseHolder>(
  agents: readonly Agent[],
  parent: number,
  previous: PreviousRestore | undefined,
): LeaseSources<Agent> {
  const wasRunning = new Set(previous?.running);
  // Skipping a restore that would have kept an agent's rows is no reason to lose them.
  const oldestByNode = new Map<string, number>();
  if (previous?.keepLeased === true)
    for (const node of [...wasRunning, ...Object.keys(previous.keepLeasedFrom ?? {})])
      oldestByNode.set(node, oldestKeptGeneration(previous, node));
  const isUnaffected = ({ node, generation }: Agent): boolean => generation >= (oldestByNode.get(node) ?? parent);
  const newest = Math.max(...agents.map(({ generation }) => generation));
  const isKept = (agent: Agent): boolean =>
    agent.generation === newest || isUnaffected(agent) || (agent.isSwitching && wasRunning.has(agent.node));

  const kept = agents.filter(isKept).sort((a, b) => a.generation - b.generation);
  const unreverted = previous === undefined ? [] : kept.filter((agent) => !isUnaffected(agent));
  const keptGenerations = kept.map(({ node, generation }) => [node, generation] as const);
  const exceptions = [...new Map([...oldestByNode, ...keptGenerations])].filter(([, oldest]) => oldest < parent);
  const outdated = agents.filter((agent) => !isKept(agent));
  return { kept, unreverted, outdated, keepLeasedFrom: Object.fromEntries(exceptions) };
}
