/**
 * Decides which tokens and certificates get a warning that they are about to expire. Only a credential that clients
 * still use gets a warning, so this file also decides which uses to record.
 *
 * For example, a token gets a warning during its last 10 days, provided that it was used during its last 20 days
 * ("shortly before the expiry"). The second period is twice the first, so that even a rare job is noticed in time.
 */
import { countsAsUse, type ExpiringCredential, isNearExpiry, type ValidityPeriod, type TokenRules } from "@patina/api";
import { type ACCESS_RECORDS, type DetailsOf } from "@patina/database";
import type { Tokens } from "./tokens.ts";

/** Says that a credential, which is valid from `fromMs` to `endMs`, was used at the time `at`. */
export type UseRecord = DetailsOf<typeof ACCESS_RECORDS.use>;
type TokenLookup = Pick<Tokens, "find" | "check">;

/** Returns a record's key. The key includes the expiry, so that an extended token gets a new record. */
export function useKey({ id, endMs }: UseRecord): string {
  return `${id}:${endMs}`;
}

/** Whether to record this use. One use shortly before the expiry is enough for a warning, so later uses are skipped. */
export function isWorthRecording(use: UseRecord, storedByKey: ReadonlyMap<string, UseRecord>): boolean {
  const stored = storedByKey.get(useKey(use));
  const isAlreadyRecorded = stored !== undefined && wasShortlyBeforeExpiry(stored);
  if (isAlreadyRecorded) return false;
  if (wasShortlyBeforeExpiry(use)) return true;
  // Also record a replacement certificate's first use, because that record ends the warning about the old certificate.
  const isNewCredential = stored === undefined;
  return isNewCredential && [...storedByKey.values()].some((older) => replacesCertificate(use, older));
}

/** Returns the recorded credentials that need a warning. A certificate is listed under its name. */
export function expiringInUse(
  uses: readonly UseRecord[],
  { tokens, rules }: { readonly tokens: TokenLookup; readonly rules: TokenRules },
  nowMs: number,
): ExpiringCredential[] {
  const expiring: ExpiringCredential[] = [];
  for (const use of uses) {
    if (!wasShortlyBeforeExpiry(use)) continue;
    const hasWarningPeriodBegun = isNearExpiry(use, nowMs);
    if (!hasWarningPeriodBegun) continue;
    if (use.kind === "token") {
      const wasExtendedOrRevoked = tokenValidity(tokens, use.id)?.endMs !== use.endMs;
      if (!wasExtendedOrRevoked) expiring.push(use);
    } else {
      const isReplaced = uses.some((newer) => replacesCertificate(newer, use));
      if (!isReplaced && !rules.isRevoked(use.id)) expiring.push({ ...use, id: use.name });
    }
  }
  return expiring;
}

/**
 * Returns a token's validity period. Returns undefined if the token is unknown, or invalid for a reason other than its
 * expiry, such as a revocation.
 */
export function tokenValidity(
  tokens: TokenLookup,
  id: string,
): (ValidityPeriod & { readonly name: string }) | undefined {
  const token = tokens.find(id);
  if (token === undefined) return undefined;
  const { endMs, problemIgnoringExpiry } = tokens.check(token);
  const { name, origin, extension } = token;
  // A token without a recorded creation time counts as long-lived.
  const createdMs = origin?.at ?? 0;
  // If an operator's extension has set the current expiry, the period starts when that extension was made.
  const fromMs = extension?.expiresMs === endMs ? extension.at : createdMs;
  const isValidApartFromExpiry = problemIgnoringExpiry() === undefined;
  return isValidApartFromExpiry ? { name, fromMs, endMs } : undefined;
}

function wasShortlyBeforeExpiry(use: UseRecord): boolean {
  return countsAsUse(use, use.at);
}

function replacesCertificate(newer: UseRecord, older: UseRecord): boolean {
  if (newer.kind !== "certificate" || older.kind !== "certificate") return false;
  return newer.name === older.name && newer.endMs > older.endMs;
}
