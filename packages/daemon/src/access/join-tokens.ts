/**
 * A region's records of its join tokens, for the list, for warnings and for extensions. A token is valid by its own signature, so it
 * needs no record, and a record admits nobody.
 */
import { type JoinTokensPort, type ListedJoinToken, termOf, type TokenRules } from "@patina/api";
import type { RowWrite } from "@patina/base";
import { nodeOfKey, tokenId } from "@patina/security";
import {
  ACCESS_RECORDS,
  type DetailsOf,
  recordDeletion,
  recordRow,
  recordsById,
  type SqliteStore,
} from "@patina/database";
import { extensionFor, type WantedExtension } from "./extending.js";
import { extensionDeletions, extensionRows, readExtension } from "./token-rows.js";

const JOIN = ACCESS_RECORDS.joinToken;
/** Beyond that, the records of revoked tokens go, and then those that end first. */
const RECORDS_MAX = 1000;

type JoinRecord = DetailsOf<typeof JOIN>;

export interface JoinTokensParts {
  readonly store: Pick<SqliteStore, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
}

export class JoinTokens implements JoinTokensPort {
  readonly #parts: JoinTokensParts;

  constructor(parts: JoinTokensParts) {
    this.#parts = parts;
  }

  /** The latest to expire first. Revoked ones are left out, as among the other tokens. */
  list(): ListedJoinToken[] {
    const { isRevoked } = this.#parts.rules;
    const authorities = this.#authorities();
    return [...this.#records()]
      .flatMap(([id, details]) => (isRevoked(tokenId(id)) ? [] : this.#listed(id, details, authorities)))
      .toSorted((a, b) => b.endMs - a.endMs);
  }

  /** The end of a token with its extension, in Unix ms. Any member can write a record, so only an operator's signature counts. */
  endOf({ id, expiresMs }: { readonly id: string; readonly expiresMs: number }): number {
    return this.#termOf(id, expiresMs).endMs;
  }

  /** A second call changes nothing. */
  async record({
    id,
    expires_ms: expiresMs,
    networks,
    authority,
  }: Parameters<JoinTokensPort["record"]>[0]): Promise<ListedJoinToken> {
    const { commit, rules } = this.#parts;
    const records = this.#records();
    const details = records.get(id) ?? { expiresMs, networks, authority, at: Math.floor(rules.wallMs()) };
    if (!records.has(id)) await commit([...this.#makingRoom([...records.keys()]), recordRow(JOIN, [id], details)]);
    return this.#listed(id, details, this.#authorities());
  }

  async extend(id: string, wanted: WantedExtension): Promise<ListedJoinToken | undefined> {
    const { store, commit, rules } = this.#parts;
    const details = this.#records().get(id);
    if (details === undefined) return undefined;
    const authorities = this.#authorities();
    const extension = extensionFor({ ...this.#listed(id, details, authorities), needsSignature: true }, wanted, rules);
    await commit(extensionRows(store, id, extension));
    return this.#listed(id, details, authorities);
  }

  #records(): Map<string, JoinRecord> {
    return recordsById(this.#parts.store, JOIN);
  }

  #authorities(): ReadonlySet<string> {
    const { authoritiesOf, cluster } = this.#parts.rules;
    return new Set(authoritiesOf(cluster).map(({ publicKey }) => nodeOfKey(publicKey)));
  }

  #makingRoom(ids: readonly string[]): RowWrite[] {
    if (ids.length < RECORDS_MAX) return [];
    const staying = new Set(
      this.list()
        .slice(0, RECORDS_MAX - 1)
        .map(({ id }) => id),
    );
    return ids.flatMap((id) =>
      staying.has(id) ? [] : [recordDeletion(JOIN, [id]), ...extensionDeletions(this.#parts.store, id)],
    );
  }

  /** An extension ends with the certificate that has signed it. */
  #termOf(
    id: string,
    expiresMs: number,
  ): Pick<ListedJoinToken, "endMs" | "signers"> & { readonly at?: number | undefined } {
    const { store, rules } = this.#parts;
    const extension = readExtension(store, id);
    const term = termOf(id, expiresMs, extension, true, rules);
    const holds = term.signers.length > 0 && !term.signers.some(rules.isRevoked);
    return holds ? { ...term, at: extension?.at } : { endMs: expiresMs, signers: [] };
  }

  #listed(
    id: string,
    { expiresMs, networks, authority, at }: JoinRecord,
    authorities: ReadonlySet<string>,
  ): ListedJoinToken {
    const { isRevoked, wallMs } = this.#parts.rules;
    const { endMs, signers, at: fromMs = at } = this.#termOf(id, expiresMs);
    const replaced = authorities.has(authority) ? undefined : "the token's authority was replaced";
    const defect = isRevoked(tokenId(id)) ? "the token was revoked" : replaced;
    const problem = wallMs() >= endMs ? `the token has expired at ${new Date(endMs).toISOString()}` : defect;
    return { id, networks, createdMs: at, fromMs, endMs, signers, defect, problem };
  }
}
