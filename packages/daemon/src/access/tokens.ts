/** Makes, finds and revokes bearer tokens. The database has only their hashes, so a copy of it opens nothing. */
import { hashOf, type StoredToken, type TokensPort } from "@patina/api";
import type { RowWrite, Write, WriteOutcome } from "@patina/base";
import { type SqliteStore, TOKENS } from "@patina/store";
import { monotonicMs, newBytes, systemNow } from "@patina/system";

/** A stored token is read again after this time, even if no change of the table was reported. */
const FOUND_FOR_MS = 1000;

export class Tokens implements TokensPort {
  readonly #store: Pick<SqliteStore, "read">;
  readonly #write: (write: Write) => Promise<WriteOutcome>;
  /** Only tokens that exist, so the table limits it. */
  readonly #found = new Map<string, StoredToken>();
  #foundSinceMs = -Infinity;

  constructor(store: Pick<SqliteStore, "read">, write: (write: Write) => Promise<WriteOutcome>) {
    this.#store = store;
    this.#write = write;
  }

  find(id: string): StoredToken | undefined {
    if (monotonicMs() - this.#foundSinceMs > FOUND_FOR_MS) this.outdate();
    const found = this.#found.get(id) ?? this.#read("WHERE id = ?", [id])[0];
    if (found !== undefined) this.#found.set(id, found);
    return found;
  }

  /** Call it when the table has changed. */
  outdate(): void {
    this.#found.clear();
    this.#foundSinceMs = monotonicMs();
  }

  /** The latest to expire first. Expired ones stay in the list until they are revoked. */
  list(): readonly StoredToken[] {
    return this.#read("ORDER BY expires DESC, id");
  }

  async create({ name, right, expires_in_seconds: seconds }: Parameters<TokensPort["create"]>[0]) {
    const id = Buffer.from(newBytes(8)).toString("hex");
    const token = `patina_${id}_${Buffer.from(newBytes(32)).toString("base64url")}`;
    const stored = { id, name, right, hash: hashOf(token), expiresMs: systemNow().wallMs + seconds * 1000 };
    const expires = BigInt(Math.floor(stored.expiresMs));
    await this.#commit({ table: TOKENS.table, values: { id, name, scope: right, hash: stored.hash, expires } });
    return { stored, token };
  }

  async revoke(id: string): Promise<boolean> {
    if (this.find(id) === undefined) return false;
    await this.#commit({ table: TOKENS.table, values: { id }, deleted: true });
    return true;
  }

  #read(rest: string, params: readonly string[] = []): StoredToken[] {
    const rows = this.#store.read(`SELECT id, name, scope, hash, expires FROM ${TOKENS.rows} ${rest}`, params);
    return rows.map(([id, name, right, hash, expires]) => {
      return {
        id: String(id),
        name: String(name),
        right: String(right),
        hash: String(hash),
        expiresMs: Number(expires),
      };
    });
  }

  async #commit(row: RowWrite): Promise<void> {
    const outcome = await this.#write({ kind: "rows", rows: [row] });
    if (!outcome.ok) throw outcome.error;
  }
}
