/**
 * Builds the entry for the cluster's event log when an agent has started from a checkpoint. There are two causes:
 *
 * - `recover`: the agent restored its data on its own, for example after losing its disk.
 * - `restore`: an operator rolled the whole cluster back.
 */
import type { GenerationRecord, Manifest } from "@patina/checkpoint";
import type { EventStart } from "@patina/database";

/** The checkpoint from which an agent has started. */
export interface Restored {
  readonly newest: Pick<Manifest, "id" | "takenAtMs">;
  /** The record of the operator's rollback. It is set only if `newest` is the checkpoint that the operator chose. */
  readonly operatorRestore: GenerationRecord | undefined;
}

/** The restore command and all agents derive the same event key, so one restore appears as one event. */
export function keyOfGeneration(generation: number): string {
  return `generation-${generation}`;
}

/**
 * Builds the event. `fresh` has a new key and the current time, which only a `recover` event uses.
 *
 * The restore command normally puts its event into the checkpoint itself. Agents record it too, because commands of
 * earlier releases do not.
 */
export function eventOfRestore(
  { newest, operatorRestore }: Restored,
  agent: string,
  fresh: Pick<EventStart, "key" | "atMs">,
): EventStart & { readonly detail: string } {
  if (operatorRestore === undefined) {
    const detail = `from ${newest.id}, taken ${new Date(newest.takenAtMs).toISOString()}`;
    return { ...fresh, action: "recover", subject: agent, by: "patina", detail };
  }
  const { generation, atMs, by, reason } = operatorRestore;
  const start = { key: keyOfGeneration(generation), atMs, action: "restore", subject: `to ${newest.id}`, by, reason };
  return { ...start, detail: `generation ${generation}` };
}
