/**
 * Keeps a region's records of its join tokens, with which new hosts enrol. The records let operators list and extend
 * the tokens, and let agents warn before a token expires. A join token is valid because of its own signature, so it
 * also works without a record, and a record alone admits no host.
 */
import { type JoinTokensPort, type ListedJoinToken, expiryAfterExtension, type TokenRules } from "@patina/api";
import type { RowWrite } from "@patina/base";
import { expiryOf, nodeOfKey, tokenId } from "@patina/security";
import {
  ACCESS_RECORDS,
  type DetailsOf,
  buildRecordDeletion,
  buildRecordWrite,
  recordsById,
  type ReplicatedDatabase,
} from "@patina/database";
import { extensionFor, type WantedExtension } from "./extending.ts";
import { extensionDeletions, extensionRows, readExtension } from "./token-rows.ts";

const JOIN = ACCESS_RECORDS.joinToken;
/**
 * At this limit, the records of revoked tokens are deleted first, and then those of the tokens that expire earliest.
 */
const RECORDS_MAX = 1000;

type JoinRecord = DetailsOf<typeof JOIN>;

export interface JoinTokensParts {
  readonly database: Pick<ReplicatedDatabase, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
}

export class JoinTokens implements JoinTokensPort {
  readonly #parts: JoinTokensParts;

  constructor(parts: JoinTokensParts) {
    this.#parts = parts;
  }

  /** Lists the join tokens, latest expiry first. Revoked tokens are omitted, as in the list of API tokens. */
  list(): ListedJoinToken[] {
    const { isRevoked } = this.#parts.rules;
    const validCaIds = this.#validCaIds();
    return [...this.#records()]
      .filter(([id]) => !isRevoked(tokenId(id)))
      .map(([id, details]) => this.#describe(id, details, validCaIds))
      .toSorted((a, b) => b.endMs - a.endMs);
  }

  /**
   * Returns a token's expiry time, including any extension, in Unix milliseconds. Any member could write an extension
   * record, so an extension counts only if an operator has signed it.
   */
  expiryMsOf({ id, expiresMs }: { readonly id: string; readonly expiresMs: number }): number {
    return this.#effectiveExpiry(id, expiresMs).endMs;
  }

  /** Stores the record of a new join token. Recording the same token again changes nothing. */
  async record({
    id,
    expires_ms: expiresMs,
    networks,
    authority,
  }: Parameters<JoinTokensPort["record"]>[0]): Promise<ListedJoinToken> {
    const { commit, rules } = this.#parts;
    const records = this.#records();
    const details = records.get(id) ?? { expiresMs, networks, authority, at: Math.floor(rules.wallMs()) };
    if (!records.has(id))
      await commit([...this.#deletionsToMakeRoom([...records.keys()]), buildRecordWrite(JOIN, [id], details)]);
    return this.#describe(id, details, this.#validCaIds());
  }

  /** Extends a join token. Returns undefined if there is no record of it. */
  async extend(id: string, wanted: WantedExtension): Promise<ListedJoinToken | undefined> {
    const { database, commit, rules } = this.#parts;
    const details = this.#records().get(id);
    if (details === undefined) return undefined;
    const validCaIds = this.#validCaIds();
    const extension = extensionFor({ ...this.#describe(id, details, validCaIds), needsSignature: true }, wanted, rules);
    await commit(extensionRows(database, id, extension));
    return this.#describe(id, details, validCaIds);
  }

  #records(): Map<string, JoinRecord> {
    return recordsById(this.#parts.database, JOIN);
  }

  /** The ids of the region's unexpired CAs, in the form in which a record names the CA that signed its token. */
  #validCaIds(): ReadonlySet<string> {
    const { authoritiesOf, cluster, wallMs } = this.#parts.rules;
    const unexpired = authoritiesOf(cluster).filter((ca) => wallMs() < expiryOf(ca));
    return new Set(unexpired.map(({ publicKey }) => nodeOfKey(publicKey)));
  }

  #deletionsToMakeRoom(ids: readonly string[]): RowWrite[] {
    if (ids.length < RECORDS_MAX) return [];
    const keptIds = new Set(
      this.list()
        .slice(0, RECORDS_MAX - 1)
        .map(({ id }) => id),
    );
    return ids.flatMap((id) =>
      keptIds.has(id) ? [] : [buildRecordDeletion(JOIN, [id]), ...extensionDeletions(this.#parts.database, id)],
    );
  }

  /**
   * Applies a token's extension, unless the certificate that signed the extension has been revoked. `extendedMs` is the
   * time of the extension, and is set only if the extension counts.
   */
  #effectiveExpiry(
    id: string,
    expiresMs: number,
  ): Pick<ListedJoinToken, "endMs" | "signers"> & { readonly extendedMs?: number | undefined } {
    const { database, rules } = this.#parts;
    const extension = readExtension(database, id);
    const needsSignature = true;
    // `signers` has the id of the signing certificate, and is empty unless the signature is valid.
    const term = expiryAfterExtension(id, expiresMs, extension, needsSignature, rules);
    const isValidlySigned = term.signers.length > 0 && !term.signers.some(rules.isRevoked);
    return isValidlySigned ? { ...term, extendedMs: extension?.at } : { endMs: expiresMs, signers: [] };
  }

  /**
   * Builds a token's entry in the list. `problem` is any reason why it is invalid, and `defect` one other than expiry.
   */
  #describe(
    id: string,
    { expiresMs, networks, authority, at: createdMs }: JoinRecord,
    validCaIds: ReadonlySet<string>,
  ): ListedJoinToken {
    const { isRevoked, wallMs } = this.#parts.rules;
    const { endMs, signers, extendedMs } = this.#effectiveExpiry(id, expiresMs);
    const fromMs = extendedMs ?? createdMs;
    const caDefect = validCaIds.has(authority) ? undefined : "the token's CA was replaced or has expired";
    const defect = isRevoked(tokenId(id)) ? "the token was revoked" : caDefect;
    const problem = wallMs() >= endMs ? `the token has expired at ${new Date(endMs).toISOString()}` : defect;
    return { id, networks, createdMs, fromMs, endMs, signers, defect, problem };
  }
}
