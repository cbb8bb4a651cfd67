/** What the owner records of a store say about rotations. */
import { z } from "zod";

export const ownerRecordSchema = z.object({
  authorities: z.array(z.string()),
  /** When the writer found that these authorities were replaced, by the store's clock. */
  ended: z.record(z.string(), z.number()).optional(),
  /** An operator has declared `authorities` to be in use. */
  adopted: z.boolean().optional(),
});

export type OwnerRecord = z.infer<typeof ownerRecordSchema>;

/** By authority, since when members refuse its certificates. */
export function endedIn(oldestFirst: readonly OwnerRecord[]): Map<string, number> {
  const since = new Map<string, number>();
  for (const { authorities, ended = {}, adopted } of oldestFirst) {
    for (const [authority, atMs] of Object.entries(ended)) since.set(authority, atMs);
    if (adopted === true) for (const authority of authorities) since.delete(authority);
  }
  return since;
}

/**
 * The authorities that a member has given up, and whose end has no record yet. Each is older than all that the member trusts, and was once
 * trusted beside one of them. So a host that has missed a round ends nothing.
 */
export function replacedBy(trusted: readonly string[], oldestFirst: readonly OwnerRecord[]): string[] {
  const first = oldestFirst.findIndex(({ authorities }) => authorities.some((it) => trusted.includes(it)));
  const ended = endedIn(oldestFirst);
  const isOlder = (authority: string): boolean =>
    oldestFirst.slice(0, first).some((it) => it.authorities.includes(authority));
  return (oldestFirst[first]?.authorities ?? []).filter((it) => isOlder(it) && !ended.has(it));
}
