/**
 * Finds the tokens, join tokens and client certificates that expire soon, so that `patina status` can warn about them.
 * Tokens and certificates cause a warning only if a client still uses them. An agent that sees such a credential late
 * in its lifetime therefore writes one replicated _use record_. The warnings are computed from these records, so they
 * are the same at every agent and survive restarts.
 */
import {
  countsAsUse,
  type ExpiringCredential,
  expiryWarningsText,
  isNearExpiry,
  type ValidityPeriod,
  type TokenRules,
  type UsedCredential,
  WARN_BEFORE_MS,
} from "@patina/api";
import { Rng, type RowWrite, safeWallMsOf } from "@patina/base";
import {
  ACCESS_RECORDS,
  type DetailsOf,
  readRecords,
  recordDeletion,
  recordRow,
  recordsById,
  type ReplicatedDatabase,
} from "@patina/database";
import { newSeed, systemNow } from "@patina/system";
import type { JoinTokens } from "./join-tokens.js";
import type { Tokens } from "./tokens.js";

const { use: USE, extension: EXTENSION } = ACCESS_RECORDS;
/** The warnings are recomputed after this time, even if the table of tokens has not changed. */
const FRESH_MS = 30_000;
/**
 * About this many agents, chosen at random, write records in one round. All agents may see the same token at the same
 * moment, and would otherwise all write its record. The other agents receive the record by replication.
 */
const WRITERS = 10;
/** The most records that one round writes, and the most that it deletes. The rest wait for a later round. */
const ROWS_AT_ONCE_MAX = 100;
/** The most credentials that can wait for the next round. Others are ignored until a later request uses them. */
const SEEN_MAX = 10_000;

type UseRecord = DetailsOf<typeof USE>;

export interface ExpiryWatchParts {
  readonly database: Pick<ReplicatedDatabase, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
  readonly tokens: Pick<Tokens, "find" | "check">;
  readonly joinTokens: Pick<JoinTokens, "list">;
  /** Returns the number of members that are alive. */
  readonly members: () => number;
}

export class ExpiryWatch {
  readonly #parts: ExpiryWatchParts;
  readonly #rng = new Rng(newSeed());
  /** The credentials that requests have used since the last round, by id. */
  readonly #recentlyUsed = new Map<string, UsedCredential>();
  /** The stored use records, keyed by `CREDENTIAL_ID:EXPIRY_MS`. */
  #uses: ReadonlyMap<string, UseRecord> = new Map();
  #obsoleteRecordDeletions: readonly RowWrite[] = [];
  #expiring: readonly ExpiringCredential[] = [];
  #lastReloadMs = -Infinity;

  constructor(parts: ExpiryWatchParts) {
    this.#parts = parts;
  }

  /** Notes that a request has used this credential. */
  note(used: UsedCredential): void {
    if (this.#recentlyUsed.size < SEEN_MAX) this.#recentlyUsed.set(used.id, used);
  }

  /** Makes the next `update` read the records again. Call it when the table of tokens has changed. */
  invalidate(): void {
    this.#lastReloadMs = -Infinity;
  }

  /** Returns a warning about the credentials of these kinds that expire soon, or undefined if there are none. */
  fault(...kinds: readonly ExpiringCredential["kind"][]): string | undefined {
    const { cluster, wallMs } = this.#parts.rules;
    return expiryWarningsText(
      this.#expiring.filter(({ kind }) => kinds.includes(kind)),
      cluster,
      wallMs(),
    );
  }

  /**
   * Runs one round: refreshes the warnings, writes new use records and deletes obsolete ones. Call it every few
   * seconds.
   */
  async update(): Promise<void> {
    const { rules, members, commit } = this.#parts;
    const nowMs = Math.floor(rules.wallMs());
    if (Math.abs(nowMs - this.#lastReloadMs) >= FRESH_MS) this.#reload(nowMs);
    // Continue with a probability of `WRITERS` divided by the number of members.
    if (this.#rng.float() * members() > WRITERS) return;
    const rows = [...this.#newUses(nowMs), ...this.#obsoleteRecordDeletions.slice(0, ROWS_AT_ONCE_MAX)];
    this.#obsoleteRecordDeletions = [];
    if (rows.length > 0) await commit(rows);
  }

  /** Reads the records, and works out which credentials need a warning and which records are obsolete. */
  #reload(nowMs: number): void {
    const { database, rules, tokens, joinTokens } = this.#parts;
    this.#lastReloadMs = nowMs;
    this.#uses = recordsById(database, USE);
    const uses = [...this.#uses.values()];
    // `countsAsUse` is true for a request that came late enough in the credential's lifetime to justify a warning.
    const expiringUses = uses.filter((use) => countsAsUse(use, use.at) && isNearExpiry(use, nowMs));
    const expiringJoinTokens = joinTokens.list().filter((it) => it.defect === undefined && isNearExpiry(it, nowMs));
    this.#expiring = [
      ...expiringJoinTokens.map(({ id, fromMs, endMs }) => ({ kind: "join token" as const, id, fromMs, endMs })),
      ...expiringUses.flatMap((use): ExpiringCredential[] => {
        // A token that was extended or revoked since the record was written needs no warning.
        if (use.kind === "token") return this.#validityOf(use.id)?.endMs === use.endMs ? [use] : [];
        // A certificate needs no warning if it was revoked, or if a later one with the same name is in use.
        const isReplaced = uses.some((it) => haveSameCertificateName(it, use) && it.endMs > use.endMs);
        return isReplaced || rules.isRevoked(use.id) ? [] : [{ ...use, id: use.name }];
      }),
    ];
    // Warnings continue for up to `WARN_BEFORE_MS` after an expiry, so records are kept for that long.
    const obsoleteBeforeMs = safeWallMsOf(systemNow()) - WARN_BEFORE_MS;
    // Replication may deliver an extension before its token, so an extension without a token is deleted only after it
    // has expired.
    const isOrphaned = ([id = ""]: readonly string[], endMs = Infinity): boolean =>
      endMs < obsoleteBeforeMs && tokens.find(id) === undefined;
    this.#obsoleteRecordDeletions = [
      ...[...this.#uses].flatMap(([key, { endMs }]) => (endMs < obsoleteBeforeMs ? recordDeletion(USE, [key]) : [])),
      ...readRecords(database, EXTENSION).flatMap(({ parts, details }) =>
        isOrphaned(parts, details?.expiresMs) ? recordDeletion(EXTENSION, parts) : [],
      ),
    ];
  }

  /**
   * Returns use records for the credentials that were seen late in their lifetime. A new certificate is recorded right
   * away if it replaces a recorded one of the same name, because that clears the warning about the old certificate.
   */
  #newUses(nowMs: number): RowWrite[] {
    const rows: RowWrite[] = [];
    for (const [id, used] of this.#recentlyUsed) {
      if (rows.length >= ROWS_AT_ONCE_MAX) break;
      this.#recentlyUsed.delete(id);
      const validity = used.kind === "token" ? this.#validityOf(id) : used;
      if (validity === undefined) continue;
      const use = { ...validity, kind: used.kind, id, at: nowMs };
      const key = `${id}:${use.endMs}`;
      const storedUse = this.#uses.get(key);
      const isRecordedLate = storedUse !== undefined && countsAsUse(storedUse, storedUse.at);
      const isFirstLateUse = countsAsUse(use, nowMs) && !isRecordedLate;
      const replacesCertificate =
        storedUse === undefined &&
        [...this.#uses.values()].some((it) => haveSameCertificateName(it, use) && it.endMs < use.endMs);
      if (isFirstLateUse || replacesCertificate) rows.push(recordRow(USE, [key], use));
    }
    return rows;
  }

  /**
   * Returns a token's validity period, or undefined if extending the token would not help, as after a revocation. A
   * token whose creation time was not recorded is treated as long-lived.
   */
  #validityOf(id: string): (ValidityPeriod & { readonly name: string }) | undefined {
    const { tokens } = this.#parts;
    const token = tokens.find(id);
    if (token === undefined) return undefined;
    const { endMs, defect } = tokens.check(token);
    const { name, origin, extension } = token;
    // The period starts at the extension if that is in effect, and otherwise at the token's creation.
    const fromMs = extension?.expiresMs === endMs ? extension.at : (origin?.at ?? 0);
    return defect() === undefined ? { name, fromMs, endMs } : undefined;
  }
}

function haveSameCertificateName(one: UseRecord, other: UseRecord): boolean {
  return one.kind === "certificate" && other.kind === "certificate" && one.name === other.name;
}
