/**
 * Lets `patina status` warn about tokens, join tokens and client certificates that expire soon. Tokens and certificates
 * cause a warning only if a client still uses them. Suppose that a proxy calls with a token that expires tomorrow:
 *
 * 1. The API's guard calls `noteUse`, which remembers the token in memory.
 * 2. A later `update` sees that the token expires soon, and writes a replicated record of this use.
 * 3. Every agent computes its warnings from these records, so they are the same everywhere and survive restarts.
 * 4. Some time after the expiry, an `update` deletes the record.
 */
import {
  type ExpiringCredential,
  expiryWarningsText,
  isNearExpiry,
  type TokenRules,
  type UsedCredential,
  WARN_BEFORE_MS,
} from "@patina/api";
import { Rng, type RowWrite, safeWallMsOf } from "@patina/base";
import {
  ACCESS_RECORDS,
  readRecords,
  buildRecordDeletion,
  buildRecordWrite,
  recordsById,
  type ReplicatedDatabase,
} from "@patina/database";
import { newSeed, systemNow } from "@patina/system";
import type { JoinTokens } from "./join-tokens.ts";
import type { Tokens } from "./tokens.ts";
import { expiringInUse, isWorthRecording, tokenValidity, useKey, type UseRecord } from "./use-records.ts";

/** Two kinds of record in the table of tokens. One notes a credential's use, and the other a postponed expiry. */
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
const NEVER = -Infinity;

export interface ExpiryWatchParts {
  readonly database: Pick<ReplicatedDatabase, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
  readonly tokens: Pick<Tokens, "find" | "check">;
  readonly joinTokens: Pick<JoinTokens, "list">;
  readonly liveMemberCount: () => number;
}

export class ExpiryWatch {
  readonly #parts: ExpiryWatchParts;
  readonly #rng = new Rng(newSeed());
  /** The credentials that requests have used since the last round, by id. */
  readonly #recentlyUsed = new Map<string, UsedCredential>();
  /** The stored use records, keyed by `CREDENTIAL_ID:EXPIRY_MS`. */
  #storedUses: ReadonlyMap<string, UseRecord> = new Map();
  #obsoleteRecordDeletions: readonly RowWrite[] = [];
  #expiring: readonly ExpiringCredential[] = [];
  #lastReloadMs = NEVER;

  constructor(parts: ExpiryWatchParts) {
    this.#parts = parts;
  }

  noteUse(used: UsedCredential): void {
    if (this.#recentlyUsed.size < SEEN_MAX) this.#recentlyUsed.set(used.id, used);
  }

  /** Makes the next `update` read the records again. Call it when the table of tokens has changed. */
  invalidate(): void {
    this.#lastReloadMs = NEVER;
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
   * Runs one round. Call it every few seconds. It refreshes the warnings if that is due. If this agent is chosen as one
   * of the round's `WRITERS`, it also writes new use records and deletes obsolete records.
   */
  async update(): Promise<void> {
    const { rules, liveMemberCount, commit } = this.#parts;
    const nowMs = Math.floor(rules.wallMs());
    if (Math.abs(nowMs - this.#lastReloadMs) >= FRESH_MS) this.#reload(nowMs);
    // With 200 members, for example, each agent is chosen with a probability of 10 in 200.
    const isChosenToWrite = this.#rng.float() * liveMemberCount() <= WRITERS;
    if (!isChosenToWrite) return;
    const rows = [...this.#takeNewUseRows(nowMs), ...this.#obsoleteRecordDeletions.slice(0, ROWS_AT_ONCE_MAX)];
    this.#obsoleteRecordDeletions = [];
    if (rows.length > 0) await commit(rows);
  }

  /** Reads the records, and works out which credentials need a warning and which records are obsolete. */
  #reload(nowMs: number): void {
    const { database, joinTokens } = this.#parts;
    this.#lastReloadMs = nowMs;
    this.#storedUses = recordsById(database, USE);
    // A join token with a `defect`, such as a replaced CA, is invalid whatever its expiry.
    const expiringJoinTokens = joinTokens.list().filter((it) => it.defect === undefined && isNearExpiry(it, nowMs));
    this.#expiring = [
      ...expiringJoinTokens.map(({ id, fromMs, endMs }) => ({ kind: "join token" as const, id, fromMs, endMs })),
      ...expiringInUse([...this.#storedUses.values()], this.#parts, nowMs),
    ];
    this.#obsoleteRecordDeletions = this.#findObsoleteRecords();
  }

  /** Returns the deletions of old use records, and of old extensions whose token is gone. */
  #findObsoleteRecords(): RowWrite[] {
    const { database, tokens } = this.#parts;
    // Warnings continue for up to `WARN_BEFORE_MS` after an expiry, so records are kept for that long.
    const obsoleteBeforeMs = safeWallMsOf(systemNow()) - WARN_BEFORE_MS;
    const deletions: RowWrite[] = [];
    for (const [key, { endMs }] of this.#storedUses) {
      if (endMs < obsoleteBeforeMs) deletions.push(buildRecordDeletion(USE, [key]));
    }
    // Replication may deliver an extension before its token, so an extension without a token is deleted only after it
    // has expired.
    for (const { parts: key, details: extension } of readRecords(database, EXTENSION)) {
      const [tokenId = ""] = key;
      const hasExpired = extension !== undefined && extension.expiresMs < obsoleteBeforeMs;
      if (hasExpired && tokens.find(tokenId) === undefined) deletions.push(buildRecordDeletion(EXTENSION, key));
    }
    return deletions;
  }

  /** Takes credentials out of `#recentlyUsed`, and returns the use records to write for them. */
  #takeNewUseRows(nowMs: number): RowWrite[] {
    const rows: RowWrite[] = [];
    for (const [id, used] of this.#recentlyUsed) {
      if (rows.length >= ROWS_AT_ONCE_MAX) break;
      this.#recentlyUsed.delete(id);
      // A certificate carries its own validity period. A token's must be looked up, since a token can be extended.
      const validity = used.kind === "token" ? tokenValidity(this.#parts.tokens, id) : used;
      if (validity === undefined) continue;
      const use = { ...validity, kind: used.kind, id, at: nowMs };
      if (isWorthRecording(use, this.#storedUses)) rows.push(buildRecordWrite(USE, [useKey(use)], use));
    }
    return rows;
  }
}
