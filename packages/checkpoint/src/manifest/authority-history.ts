/**
 * Works out which of a cluster's certificate authorities (CAs) have been replaced, and when. A restore needs this in
 * order to reject checkpoints that a host took after its CA was replaced.
 *
 * When the CAs that a member trusts change, the member adds an "owner record" with those CAs to the object store. A
 * rotation from CA A to CA B thus leaves the records [A], [A, B] and [B].
 */
import { z } from "zod";

export const ownerRecordSchema = z.object({
  /** The fingerprints of the CAs that the writer trusted. */
  authorities: z.array(z.string()),
  /** For each replaced CA, the time at which the writer noticed the replacement, by the store's clock. */
  ended: z.record(z.string(), z.number()).optional(),
  /**
   * Whether an operator has declared `authorities` to be in use, which cancels any earlier record of their replacement.
   */
  adopted: z.boolean().optional(),
});

export type OwnerRecord = z.infer<typeof ownerRecordSchema>;

/** Returns, for each replaced CA, the time since which members have rejected its certificates. */
export function replacementTimes(oldestFirst: readonly OwnerRecord[]): Map<string, number> {
  const replacedAtMs = new Map<string, number>();
  for (const { authorities, ended = {}, adopted } of oldestFirst) {
    for (const [authority, atMs] of Object.entries(ended)) replacedAtMs.set(authority, atMs);
    if (adopted === true) for (const authority of authorities) replacedAtMs.delete(authority);
  }
  return replacedAtMs;
}

/**
 * Returns the CAs that a member has stopped trusting, and whose replacement is not recorded yet.
 *
 * A CA counts only if it is older than all `trusted` CAs, and was once trusted together with one of them. Otherwise a
 * host that missed a step of a rotation, and still trusts only the old CA, would declare the new CA to be replaced.
 */
export function newlyReplacedCas(trusted: readonly string[], oldestFirst: readonly OwnerRecord[]): string[] {
  // Suppose that the records so far are [A] and [A, B], and this member now trusts only B. In that case, the first
  // record with a trusted CA is [A, B]. A also appears before that record, so it is older, and has been replaced.
  const firstTrustedAt = oldestFirst.findIndex(({ authorities }) => authorities.some((it) => trusted.includes(it)));
  const firstTrustedRecord = oldestFirst[firstTrustedAt];
  if (firstTrustedRecord === undefined) return [];
  const earlierRecords = oldestFirst.slice(0, firstTrustedAt);
  const isOlder = (authority: string): boolean => earlierRecords.some((it) => it.authorities.includes(authority));
  const alreadyReplaced = replacementTimes(oldestFirst);
  return firstTrustedRecord.authorities.filter((it) => isOlder(it) && !alreadyReplaced.has(it));
}
