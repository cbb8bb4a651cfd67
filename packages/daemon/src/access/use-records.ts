/**
 * Decides which uses of a token or certificate to record, and which records lead to a warning about its expiry. Only
 * credentials that clients still use get a warning.
 *
 * If warnings begin 10 days before the expiry, a use in the last 20 days counts as "shortly before" it. That period is
 * twice as long so that jobs that run rarely are noticed in time.
 */
import { countsAsUse, type ExpiringCredential, isNearExpiry, type ValidityPeriod, type TokenRules } from "@patina/api";
import { type ACCESS_RECORDS, type DetailsOf } from "@patina/database";
import type { Tokens } from "./tokens.js";

/** Says that a credential, which is valid from `fromMs` to `endMs`, was used at the time `at`. */
export type UseRecord = DetailsOf<typeof ACCESS_RECORDS.use>;
type TokenLookup = Pick<Tokens, "find" | "check">;

/** Includes the expiry, so that an extended token gets a new record. */
export function useKey({ id, endMs }: UseRecord): string {
  return `${id}:${endMs}`;
}

/** One use shortly before the expiry is enough for a warning, so only the first such use is recorded. */
export function isWorthRecording(use: UseRecord, storedByKey: ReadonlyMap<string, UseRecord>): boolean {
  const stored = storedByKey.get(useKey(use));
  const isAlreadyRecorded = stored !== undefined && wasShortlyBeforeExpiry(stored);
  if (isAlreadyRecorded) return false;
  if (wasShortlyBeforeExpiry(use)) return true;
  // The first use of a replacement certificate is recorded too, because it clears the warning about the old one.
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
 * Returns a token's validity period, or undefined if extending the token would not help, as after a revocation. A
 * token whose creation time was not recorded is treated as long-lived.
 */
export function tokenValidity(
  tokens: TokenLookup,
  id: string,
): (ValidityPeriod & { readonly name: string }) | undefined {
  const token = tokens.find(id);
  if (token === undefined) return undefined;
  const { endMs, defect } = tokens.check(token);
  const { name, origin, extension } = token;
  const createdMs = origin?.at ?? 0;
  // If an operator's extension has set the current expiry, the period starts when that extension was made.
  const fromMs = extension?.expiresMs === endMs ? extension.at : createdMs;
  const isValidApartFromExpiry = defect() === undefined;
  return isValidApartFromExpiry ? { name, fromMs, endMs } : undefined;
}

function wasShortlyBeforeExpiry(use: UseRecord): boolean {
  return countsAsUse(use, use.at);
}

function replacesCertificate(newer: UseRecord, older: UseRecord): boolean {
  if (newer.kind !== "certificate" || older.kind !== "certificate") return false;
  return newer.name === older.name && newer.endMs > older.endMs;
}
