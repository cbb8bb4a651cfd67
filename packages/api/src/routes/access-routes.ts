/**
 * Tokens, revocations, and callers that lack a credential:
 *
 *   GET /v1/tokens        POST /v1/tokens {name, right, apps, expires_in_seconds}    DELETE /v1/tokens/:id
 *   GET /v1/revocations   POST /v1/revocations {id}
 *   GET /v1/callers       callers that `api.access = "enforce"` would refuse
 */
import { AppError } from "@patina/base";
import type { Context, Hono } from "hono";
import { z } from "zod";
import { idInToken } from "../access/identify.js";
import { audit, leaseOf } from "../access/middleware.js";
import type { UnfitCallers } from "../access/refusals.js";
import type { StoredToken } from "../access/token-check.js";
import { jsonBody } from "../bodies/json-body.js";
import { newRevocation, newToken, type NewToken } from "../bodies/new-token.js";
import { type Caller, parseScope } from "../rights.js";

export interface TokensPort {
  list(): readonly StoredToken[];
  /** Why agents refuse this token; undefined if they accept it. */
  problemOf(token: StoredToken): string | undefined;
  /** Stores the hash of a new token, and returns its text unless the operator has made it. */
  create(wanted: NewToken, by: Caller): Promise<{ readonly stored: StoredToken; readonly token: string | undefined }>;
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

export function addAccessRoutes(app: Hono, access: AccessPort): void {
  addTokenRoutes(app, access.tokens);
  app.get("/v1/revocations", (c) => {
    const listed = access.revocations.list().map(({ id, by, atMs }) => ({ id, by, at: new Date(atMs).toISOString() }));
    return c.json({ revocations: listed });
  });
  app.post("/v1/revocations", async (c) => {
    const { id } = await bodyOf(c, newRevocation, "revocation");
    audit(c, id);
    const ended = await access.revoke(id, leaseOf(c).caller);
    return c.json({ revoked: id, tokens: ended.map(documentOf) });
  });
  app.get("/v1/callers", (c) => {
    const callers = access.unfit.list().map(({ lastMs, name, ...rest }) => {
      return { ...rest, name: name ?? null, last: new Date(lastMs).toISOString() };
    });
    return c.json({ callers, left_out: access.unfit.leftOut });
  });
}

function addTokenRoutes(app: Hono, tokens: TokensPort): void {
  app.get("/v1/tokens", (c) => {
    return c.json({ tokens: tokens.list().map((it) => ({ ...documentOf(it), problem: tokens.problemOf(it) })) });
  });
  app.post("/v1/tokens", async (c) => {
    const { stored, token } = await tokens.create(await bodyOf(c, newToken, "token request"), leaseOf(c).caller);
    audit(c, `token ${stored.id} may ${stored.right}`);
    return c.json({ ...documentOf(stored), token }, 201);
  });
  app.delete("/v1/tokens/:id", async (c) => {
    const given = c.req.param("id");
    const id = idInToken(given) ?? given;
    const ended = await tokens.revoke(id, leaseOf(c).caller, c.req.query("issued") === "keep");
    if (ended !== undefined) return c.json({ revoked: id, tokens: ended.map(documentOf) });
    throw new AppError("row-absent", `there is no token ${id.slice(0, 16)}`, { hint: "GET /v1/tokens lists them." });
  });
}

async function bodyOf<T>(c: Context, schema: z.ZodType<T>, what: string): Promise<T> {
  const parsed = schema.safeParse(await jsonBody(c));
  if (parsed.success) return parsed.data;
  throw new AppError("bad-request", `invalid ${what}: ${z.prettifyError(parsed.error)}`);
}

function documentOf({ id, name, right, expiresMs, origin }: StoredToken): Readonly<Record<string, unknown>> {
  const made = origin && { created: new Date(origin.at).toISOString(), by: origin.by, issuers: origin.issuers };
  return { id, name, ...parseScope(right), expires: new Date(expiresMs).toISOString(), ...made };
}
