/**
 * Finds the tokens, join tokens and clients' certificates that end soon. An agent that sees a credential late in its term writes one
 * record of that, so the warning is the same at every agent, and outlasts restarts.
 */
import {
  countsAsUse,
  type Ending,
  endingsText,
  isEnding,
  type Span,
  type TokenRules,
  type Used,
  WARN_BEFORE_MS,
} from "@patina/api";
import { Rng, type RowWrite, witnessedMsOf } from "@patina/base";
import {
  ACCESS_RECORDS,
  type DetailsOf,
  readRecords,
  recordDeletion,
  recordRow,
  recordsById,
  type SqliteStore,
} from "@patina/database";
import { newSeed, systemNow } from "@patina/system";
import type { JoinTokens } from "./join-tokens.js";
import type { Tokens } from "./tokens.js";

const { use: USE, extension: EXTENSION } = ACCESS_RECORDS;
/** Without a change of the table, the warnings are worked out again after this time. */
const FRESH_MS = 30_000;
/** All agents may see one token at the same moment. About so many of them write in one look, and the others then have the record. */
const WRITERS = 10;
/** Further rows wait for the next look. */
const ROWS_AT_ONCE_MAX = 100;
/** Credentials that wait for a look. Further ones count at a later request. */
const SEEN_MAX = 10_000;

type UseRecord = DetailsOf<typeof USE>;

export interface EndingWatchParts {
  readonly store: Pick<SqliteStore, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
  readonly tokens: Pick<Tokens, "find" | "check">;
  readonly joinTokens: Pick<JoinTokens, "list">;
  readonly members: () => number;
}

export class EndingWatch {
  readonly #parts: EndingWatchParts;
  readonly #rng = new Rng(newSeed());
  readonly #seen = new Map<string, Used>();
  /** By the rest of their ids. */
  #uses: ReadonlyMap<string, UseRecord> = new Map();
  #litter: readonly RowWrite[] = [];
  #endings: readonly Ending[] = [];
  #readMs = -Infinity;

  constructor(parts: EndingWatchParts) {
    this.#parts = parts;
  }

  note(used: Used): void {
    if (this.#seen.size < SEEN_MAX) this.#seen.set(used.id, used);
  }

  /** Call it when the table has changed. */
  outdate(): void {
    this.#readMs = -Infinity;
  }

  /** The credentials of these kinds that end soon, in words. */
  fault(...kinds: readonly Ending["kind"][]): string | undefined {
    const { cluster, wallMs } = this.#parts.rules;
    return endingsText(
      this.#endings.filter(({ kind }) => kinds.includes(kind)),
      cluster,
      wallMs(),
    );
  }

  /** Call it every few seconds. */
  async look(): Promise<void> {
    const { rules, members, commit } = this.#parts;
    const nowMs = Math.floor(rules.wallMs());
    if (Math.abs(nowMs - this.#readMs) >= FRESH_MS) this.#read(nowMs);
    if (this.#rng.float() * members() > WRITERS) return;
    const rows = [...this.#newUses(nowMs), ...this.#litter.slice(0, ROWS_AT_ONCE_MAX)];
    this.#litter = [];
    if (rows.length > 0) await commit(rows);
  }

  #read(nowMs: number): void {
    const { store, rules, tokens, joinTokens } = this.#parts;
    this.#readMs = nowMs;
    this.#uses = recordsById(store, USE);
    const uses = [...this.#uses.values()];
    const near = uses.filter((use) => countsAsUse(use, use.at) && isEnding(use, nowMs));
    const joins = joinTokens.list().filter((it) => it.defect === undefined && isEnding(it, nowMs));
    this.#endings = [
      ...joins.map(({ id, fromMs, endMs }) => ({ kind: "join token" as const, id, fromMs, endMs })),
      ...near.flatMap((use): Ending[] => {
        if (use.kind === "token") return this.#spanOf(use.id)?.endMs === use.endMs ? [use] : [];
        const isReplaced = uses.some((it) => isNamesake(it, use) && it.endMs > use.endMs);
        return isReplaced || rules.isRevoked(use.id) ? [] : [{ ...use, id: use.name }];
      }),
    ];
    const pastMs = witnessedMsOf(systemNow()) - WARN_BEFORE_MS;
    // An extension may arrive before its token, so only one that is over counts as left behind.
    const isLeftBehind = ([id = ""]: readonly string[], endMs = Infinity): boolean =>
      endMs < pastMs && tokens.find(id) === undefined;
    this.#litter = [
      ...[...this.#uses].flatMap(([key, { endMs }]) => (endMs < pastMs ? recordDeletion(USE, [key]) : [])),
      ...readRecords(store, EXTENSION).flatMap(({ parts, details }) =>
        isLeftBehind(parts, details?.expiresMs) ? recordDeletion(EXTENSION, parts) : [],
      ),
    ];
  }

  /** A certificate is also recorded early if it replaces a recorded one, because that ends the warning. */
  #newUses(nowMs: number): RowWrite[] {
    const rows: RowWrite[] = [];
    for (const [id, used] of this.#seen) {
      if (rows.length >= ROWS_AT_ONCE_MAX) break;
      this.#seen.delete(id);
      const span = used.kind === "token" ? this.#spanOf(id) : used;
      if (span === undefined) continue;
      const use = { ...span, kind: used.kind, id, at: nowMs };
      const key = `${id}:${use.endMs}`;
      const known = this.#uses.get(key);
      const isLate = countsAsUse(use, nowMs) && !(known !== undefined && countsAsUse(known, known.at));
      const replaces =
        known === undefined && [...this.#uses.values()].some((it) => isNamesake(it, use) && it.endMs < use.endMs);
      if (isLate || replaces) rows.push(recordRow(USE, [key], use));
    }
    return rows;
  }

  /** Undefined for a token that no extension would help. One without a record of its making counts as long-lived. */
  #spanOf(id: string): (Span & { readonly name: string }) | undefined {
    const { tokens } = this.#parts;
    const token = tokens.find(id);
    if (token === undefined) return undefined;
    const { endMs, defect } = tokens.check(token);
    const { name, origin, extension } = token;
    const fromMs = extension?.expiresMs === endMs ? extension.at : (origin?.at ?? 0);
    return defect() === undefined ? { name, fromMs, endMs } : undefined;
  }
}

function isNamesake(one: UseRecord, other: UseRecord): boolean {
  return one.kind === "certificate" && other.kind === "certificate" && one.name === other.name;
}
