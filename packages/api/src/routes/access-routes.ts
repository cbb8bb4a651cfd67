/**
 * The API routes with which operators manage credentials. They create, list, extend and revoke API tokens, record the
 * join tokens with which hosts enrol, and revoke certificates and hosts. One more route lists the callers that enforced
 * access would reject. The daemon does the work behind the `…Port` interfaces; the routes format the responses, and
 * record each change in the event log.
 */
import { AppError } from "@patina/base";
import { API, type Body, type GivenAnswer } from "@patina/contract";
import type { Hono } from "hono";
import { idInToken } from "../access/identify.js";
import { audit, leaseOf } from "../access/middleware.js";
import type { UnfitCallers } from "../access/refusals.js";
import { type CheckedToken, fingerprintOf, type StoredToken } from "../access/token-check.js";
import { bodyOf } from "../bodies/declared-body.js";
import type { EventsPort } from "../events-port.js";
import { type Caller, parseScope } from "../rights.js";
import { serve } from "../serve.js";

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

export function addAccessRoutes(app: Hono, access: AccessPort, events: EventsPort): void {
  addTokenRoutes(app, access, events);
  serve(app, API.listRevocations, () => {
    const listed = access.revocations.list().map(({ id, by, atMs }) => ({ id, by, at: new Date(atMs).toISOString() }));
    return { revocations: listed };
  });
  serve(app, API.revoke, async (c) => {
    const { id, keep } = await bodyOf(c, API.revoke);
    audit(c, keep === undefined ? id : `${id}, keeping ${keep.length} of its tokens`);
    const revokedTokens = await access.revoke(id, leaseOf(c).caller, keep);
    const kept = keep?.length ? `kept the tokens ${keep.map((it) => it.id).join(", ")}` : undefined;
    // The credential itself is the event's subject, so the detail names only the other tokens.
    const detail = [revokedTokensText(revokedTokens.filter((it) => `token:${it.id}` !== id)), kept]
      .filter((it) => it !== undefined)
      .join("; ");
    await events.done(leaseOf(c), { action: "revoke", subject: id }, detail || undefined);
    return { revoked: id, tokens: revokedTokens.map((it) => documentOf(it, access.tokens.check(it))) };
  });
  serve(app, API.listCallers, () => {
    const callers = access.unfit.list().map(({ lastMs, name, ...rest }) => {
      return { ...rest, name: name ?? null, last: new Date(lastMs).toISOString() };
    });
    return { callers, left_out: access.unfit.leftOut };
  });
}

function addTokenRoutes(app: Hono, { tokens, joinTokens }: AccessPort, events: EventsPort): void {
  const shown = (token: StoredToken): TokenDocument => documentOf(token, tokens.check(token));
  serve(app, API.listTokens, () => {
    const listed = tokens.list().map((it) => {
      const checked = tokens.check(it);
      return { ...documentOf(it, checked), problem: checked.problem(), fingerprint: fingerprintOf(it) };
    });
    return { tokens: listed, join_tokens: joinTokens.list().map(joinDocumentOf) };
  });
  serve(app, API.createToken, async (c) => {
    const { stored, token } = await tokens.create(await bodyOf(c, API.createToken), leaseOf(c).caller);
    audit(c, `token ${stored.id} may ${stored.right}`);
    const detail = `may ${stored.right} until ${new Date(stored.expiresMs).toISOString()}`;
    await events.done(leaseOf(c), { action: "issue", subject: `token:${stored.id} ${stored.name}`.trim() }, detail);
    return { ...shown(stored), token };
  });
  serve(app, API.revokeToken, async (c) => {
    // The path may contain either a token's id or its full text.
    const idOrToken = c.req.param("id");
    const id = idInToken(idOrToken) ?? idOrToken;
    const revokedTokens = await tokens.revoke(id, leaseOf(c).caller, c.req.query("issued") === "keep");
    if (revokedTokens === undefined) throw unknownTokenError(id);
    await events.done(leaseOf(c), { action: "revoke", subject: `token:${id}` }, revokedTokensText(revokedTokens));
    return { revoked: id, tokens: revokedTokens.map(shown) };
  });
  serve(app, API.extendToken, async (c) => {
    const idOrToken = c.req.param("id");
    const id = idInToken(idOrToken) ?? idOrToken;
    const wanted = await bodyOf(c, API.extendToken);
    // The id belongs either to an API token or to a join token.
    const token = await tokens.extend(id, wanted);
    const joinToken = token === undefined ? await joinTokens.extend(id, wanted) : undefined;
    const extended = (token && shown(token)) ?? (joinToken && joinDocumentOf(joinToken));
    if (extended === undefined) throw unknownTokenError(id);
    audit(c, `token ${id} lasts until ${extended.expires}`);
    await events.done(
      leaseOf(c),
      { action: "extend", subject: `token:${id} ${extended.name}`.trim() },
      `until ${extended.expires}`,
    );
    return extended;
  });
  serve(app, API.recordJoinToken, async (c) => {
    const recorded = await joinTokens.record(await bodyOf(c, API.recordJoinToken));
    audit(c, `join token ${recorded.id}`);
    const document = joinDocumentOf(recorded);
    await events.done(
      leaseOf(c),
      { action: "issue", subject: `token:${recorded.id}` },
      `may join from ${recorded.networks.join(", ") || "any address"} until ${document.expires}`,
    );
    return document;
  });
}

function revokedTokensText(revokedTokens: readonly StoredToken[]): string | undefined {
  return revokedTokens.length === 0
    ? undefined
    : `ended the tokens ${revokedTokens.map(({ id, name }) => name || id).join(", ")}`;
}

function unknownTokenError(id: string): AppError {
  return new AppError("row-absent", `there is no token ${id.slice(0, 16)}`, { hint: "GET /v1/tokens lists them." });
}

type TokenDocument = GivenAnswer<typeof API.createToken>;

function documentOf({ id, name, right, origin }: StoredToken, { ids, endMs }: CheckedToken): TokenDocument {
  // `ids` starts with the token's own id, which is followed by those of its issuers.
  const creationFields = origin && { created: new Date(origin.at).toISOString(), by: origin.by, issuers: ids.slice(1) };
  return { id, name, ...parseScope(right), expires: new Date(endMs).toISOString(), ...creationFields };
}

function joinDocumentOf({ id, networks, createdMs, endMs, signers, problem }: ListedJoinToken): TokenDocument {
  const created = new Date(createdMs).toISOString();
  const expires = new Date(endMs).toISOString();
  return { id, name: "", right: "join", networks, created, expires, issuers: signers, problem };
}
