/** The event that a restore leaves in the cluster's record. */
import type { GenerationRecord, Manifest } from "@patina/checkpoint";
import type { EventStart } from "@patina/database";

/** What an agent has started from. */
export interface Restored {
  readonly newest: Pick<Manifest, "id" | "takenAtMs">;
  /** Set if that checkpoint opens a generation, which an operator has ordered. */
  readonly opened: GenerationRecord | undefined;
}

/** The command and every agent derive the same key, so a restore is one event. */
export function keyOfGeneration(generation: number): string {
  return `generation-${generation}`;
}

/** Today's command puts its event into the checkpoint itself. The agents make up for the command of an earlier release. */
export function eventOfRestore(
  { newest, opened }: Restored,
  agent: string,
  fresh: Pick<EventStart, "key" | "atMs">,
): EventStart & { readonly detail: string } {
  if (opened === undefined) {
    const detail = `from ${newest.id}, taken ${new Date(newest.takenAtMs).toISOString()}`;
    return { ...fresh, action: "recover", subject: agent, by: "patina", detail };
  }
  const { generation, atMs, by, reason } = opened;
  const start = { key: keyOfGeneration(generation), atMs, action: "restore", subject: `to ${newest.id}`, by, reason };
  return { ...start, detail: `generation ${generation}` };
}
