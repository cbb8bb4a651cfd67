/**
 * The interfaces through which the API's routes manage credentials. The daemon implements them. An _API token_
 * authenticates a client, and a _join token_ lets a new host enrol. Revoking a credential also revokes the tokens that
 * it created, unless the operator asks to keep them.
 */
import type { API, Body } from "@patina/contract";
import type { UnfitCallers } from "../access/refusals.ts";
import type { CheckedToken, StoredToken } from "../access/token-check.ts";
import type { Caller } from "../rights.ts";

export interface TokensPort {
  list(): readonly StoredToken[];
  check(token: StoredToken): CheckedToken;
  /**
   * Stores the hash of a new token. Returns the token's text, unless the operator generated it and sent only the hash.
   */
  create(
    wanted: Body<typeof API.createToken>,
    by: Caller,
  ): Promise<{ readonly stored: StoredToken; readonly token: string | undefined }>;
  /**
   * Revokes a token. Returns the other tokens that were revoked with it, or undefined if there is no token with this
   * id.
   */
  revoke(id: string, by: Caller, keepsIssued: boolean): Promise<readonly StoredToken[] | undefined>;
  /** Undefined if there is no token with this id. */
  extend(id: string, wanted: Body<typeof API.extendToken>): Promise<StoredToken | undefined>;
}

/** A join token as operators see it. All times are in Unix milliseconds. */
export interface ListedJoinToken {
  readonly id: string;
  readonly networks: readonly string[];
  readonly createdMs: number;
  /** When the token was recorded or last extended. */
  readonly fromMs: number;
  readonly endMs: number;
  /** The id of the certificate that signed the token's extension, if it has one. */
  readonly signers: readonly string[];
  /** Why the token is invalid regardless of its expiry. `problem` also covers the expiry. */
  readonly defect: string | undefined;
  readonly problem: string | undefined;
}

export interface JoinTokensPort {
  list(): readonly ListedJoinToken[];
  record(token: Body<typeof API.recordJoinToken>): Promise<ListedJoinToken>;
  /** Undefined if there is no join token with this id. */
  extend(id: string, wanted: Body<typeof API.extendToken>): Promise<ListedJoinToken | undefined>;
}

/** The tokens that stay valid although the credential that created them is being revoked. */
export type KeptTokens = NonNullable<Body<typeof API.revoke>["keep"]>;

export interface Revocation {
  readonly id: string;
  readonly by: string;
  /** When the credential was revoked, in Unix milliseconds. */
  readonly atMs: number;
}

export interface AccessPort {
  readonly tokens: TokensPort;
  readonly joinTokens: JoinTokensPort;
  readonly revocations: { list(): readonly Revocation[] };
  /** Revokes a credential of any kind, and returns the tokens that were revoked with it. */
  revoke(id: string, by: Caller, kept?: KeptTokens): Promise<readonly StoredToken[]>;
  /** The callers that were admitted under `api.access = "report"`, but that `enforce` would reject. */
  readonly unfit: Pick<UnfitCallers, "list" | "leftOut">;
}
