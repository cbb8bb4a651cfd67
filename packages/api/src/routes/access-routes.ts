/** Tokens, revocations, and callers that lack a credential. */
import { AppError } from "@patina/base";
import { API, type Body, type GivenAnswer } from "@patina/contract";
import type { Hono } from "hono";
import { idInToken } from "../access/identify.js";
import { audit, leaseOf } from "../access/middleware.js";
import type { UnfitCallers } from "../access/refusals.js";
import type { StoredToken } from "../access/token-check.js";
import { bodyOf } from "../bodies/declared-body.js";
import type { EventsPort } from "../events-port.js";
import { type Caller, parseScope } from "../rights.js";
import { serve } from "../serve.js";

export interface TokensPort {
  list(): readonly StoredToken[];
  /** Why agents refuse this token; undefined if they accept it. */
  problemOf(token: StoredToken): string | undefined;
  /** Stores the hash of a new token, and returns its text unless the operator has made it. */
  create(
    wanted: Body<typeof API.createToken>,
    by: Caller,
  ): Promise<{ readonly stored: StoredToken; readonly token: string | undefined }>;
  /** Returns the other tokens that ended with it; undefined if there is no token with this id. */
  revoke(id: string, by: Caller, keepsIssued: boolean): Promise<readonly StoredToken[] | undefined>;
}

export interface Revocation {
  readonly id: string;
  readonly by: string;
  /** Unix ms. */
  readonly atMs: number;
}

export interface AccessPort {
  readonly tokens: TokensPort;
  readonly revocations: { list(): readonly Revocation[] };
  /** Returns the tokens that ended with this credential. */
  revoke(id: string, by: Caller): Promise<readonly StoredToken[]>;
  readonly unfit: Pick<UnfitCallers, "list" | "leftOut">;
}

export function addAccessRoutes(app: Hono, access: AccessPort, events: EventsPort): void {
  addTokenRoutes(app, access.tokens, events);
  serve(app, API.listRevocations, () => {
    const listed = access.revocations.list().map(({ id, by, atMs }) => ({ id, by, at: new Date(atMs).toISOString() }));
    return { revocations: listed };
  });
  serve(app, API.revoke, async (c) => {
    const { id } = await bodyOf(c, API.revoke);
    audit(c, id);
    const ended = await access.revoke(id, leaseOf(c).caller);
    await events.done(leaseOf(c), { action: "revoke", subject: id }, endedText(ended));
    return { revoked: id, tokens: ended.map(documentOf) };
  });
  serve(app, API.listCallers, () => {
    const callers = access.unfit.list().map(({ lastMs, name, ...rest }) => {
      return { ...rest, name: name ?? null, last: new Date(lastMs).toISOString() };
    });
    return { callers, left_out: access.unfit.leftOut };
  });
}

function addTokenRoutes(app: Hono, tokens: TokensPort, events: EventsPort): void {
  serve(app, API.listTokens, () => {
    return { tokens: tokens.list().map((it) => ({ ...documentOf(it), problem: tokens.problemOf(it) })) };
  });
  serve(app, API.createToken, async (c) => {
    const { stored, token } = await tokens.create(await bodyOf(c, API.createToken), leaseOf(c).caller);
    audit(c, `token ${stored.id} may ${stored.right}`);
    const detail = `may ${stored.right} until ${new Date(stored.expiresMs).toISOString()}`;
    await events.done(leaseOf(c), { action: "issue", subject: `token:${stored.id} ${stored.name}`.trim() }, detail);
    return { ...documentOf(stored), token };
  });
  serve(app, API.revokeToken, async (c) => {
    const given = c.req.param("id");
    const id = idInToken(given) ?? given;
    const ended = await tokens.revoke(id, leaseOf(c).caller, c.req.query("issued") === "keep");
    if (ended === undefined)
      throw new AppError("row-absent", `there is no token ${id.slice(0, 16)}`, { hint: "GET /v1/tokens lists them." });
    await events.done(leaseOf(c), { action: "revoke", subject: `token:${id}` }, endedText(ended));
    return { revoked: id, tokens: ended.map(documentOf) };
  });
}

function endedText(ended: readonly StoredToken[]): string | undefined {
  return ended.length === 0 ? undefined : `ended the tokens ${ended.map(({ id, name }) => name || id).join(", ")}`;
}

function documentOf({ id, name, right, expiresMs, origin }: StoredToken): GivenAnswer<typeof API.createToken> {
  const made = origin && { created: new Date(origin.at).toISOString(), by: origin.by, issuers: origin.issuers };
  return { id, name, ...parseScope(right), expires: new Date(expiresMs).toISOString(), ...made };
}
