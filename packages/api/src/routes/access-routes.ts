/**
 * The API routes with which operators manage credentials. They create, list, extend and revoke API tokens, record the
 * join tokens with which hosts enrol, and revoke certificates and hosts. One more route lists the callers that enforced
 * access would reject. The daemon does the work behind the `…Port` interfaces; the routes format the responses, and
 * record each change in the cluster's event log (`events.recordDone`). The audit log is separate, and local to this
 * agent.
 */
import { AppError } from "@patina/base";
import { API, type GivenAnswer } from "@patina/contract";
import type { Hono } from "hono";
import { idInToken } from "../access/token-text.ts";
import { setAuditDetail, admittedRequestOf } from "../access/middleware.ts";
import { type CheckedToken, fingerprintOf, type StoredToken } from "../access/token-check.ts";
import { bodyOf } from "../bodies/declared-body.ts";
import type { EventsPort } from "../events-port.ts";
import { parseScope } from "../rights.ts";
import { serve } from "../serve.ts";
import type { AccessPort, KeptTokens, ListedJoinToken } from "./access-ports.ts";

export function addAccessRoutes(app: Hono, access: AccessPort, events: EventsPort): void {
  addTokenRoutes(app, access, events);
  serve(app, API.listRevocations, () => {
    const listed = access.revocations.list().map(({ id, by, atMs }) => ({ id, by, at: new Date(atMs).toISOString() }));
    return { revocations: listed };
  });
  serve(app, API.revoke, async (c) => {
    const { id, keep } = await bodyOf(c, API.revoke);
    setAuditDetail(c, keep === undefined ? id : `${id}, keeping ${keep.length} of its tokens`);
    const revokedTokens = await access.revoke(id, admittedRequestOf(c).caller, keep);
    await events.recordDone(
      admittedRequestOf(c),
      { action: "revoke", subject: id, isIdempotent: true },
      revocationDetail(id, revokedTokens, keep),
    );
    return { revoked: id, tokens: revokedTokens.map((it) => tokenDocument(it, access.tokens.check(it))) };
  });
  serve(app, API.listCallers, () => {
    // An "unfit" caller was admitted only because `api.access` is "report" rather than "enforce".
    const callers = access.unfit.list().map(({ lastMs, name, ...rest }) => {
      return { ...rest, name: name ?? null, last: new Date(lastMs).toISOString() };
    });
    return { callers, left_out: access.unfit.leftOut };
  });
}

function addTokenRoutes(app: Hono, { tokens, joinTokens }: AccessPort, events: EventsPort): void {
  const describeToken = (token: StoredToken): TokenDocument => tokenDocument(token, tokens.check(token));
  serve(app, API.listTokens, () => {
    const listed = tokens.list().map((it) => {
      const checked = tokens.check(it);
      return { ...tokenDocument(it, checked), problem: checked.problem(), fingerprint: fingerprintOf(it) };
    });
    return { tokens: listed, join_tokens: joinTokens.list().map(joinTokenDocument) };
  });
  serve(app, API.createToken, async (c) => {
    const { stored, token } = await tokens.create(await bodyOf(c, API.createToken), admittedRequestOf(c).caller);
    setAuditDetail(c, `token ${stored.id} may ${stored.right}`);
    const detail = `may ${stored.right} until ${new Date(stored.expiresMs).toISOString()}`;
    await events.recordDone(
      admittedRequestOf(c),
      { action: "issue", subject: `token:${stored.id} ${stored.name}`.trim() },
      detail,
    );
    return { ...describeToken(stored), token };
  });
  serve(app, API.revokeToken, async (c) => {
    // The path may contain either a token's id or its full text.
    const idOrToken = c.req.param("id");
    const id = idInToken(idOrToken) ?? idOrToken;
    const revokedTokens = await tokens.revoke(id, admittedRequestOf(c).caller, c.req.query("issued") === "keep");
    if (revokedTokens === undefined) throw unknownTokenError(id);
    await events.recordDone(
      admittedRequestOf(c),
      { action: "revoke", subject: `token:${id}`, isIdempotent: true },
      revokedTokensText(revokedTokens),
    );
    return { revoked: id, tokens: revokedTokens.map(describeToken) };
  });
  serve(app, API.extendToken, async (c) => {
    const idOrToken = c.req.param("id");
    const id = idInToken(idOrToken) ?? idOrToken;
    const wanted = await bodyOf(c, API.extendToken);
    // The id belongs either to an API token or to a join token.
    const token = await tokens.extend(id, wanted);
    let extended: TokenDocument;
    if (token === undefined) {
      const joinToken = await joinTokens.extend(id, wanted);
      if (joinToken === undefined) throw unknownTokenError(id);
      extended = joinTokenDocument(joinToken);
    } else {
      extended = describeToken(token);
    }
    setAuditDetail(c, `token ${id} lasts until ${extended.expires}`);
    await events.recordDone(
      admittedRequestOf(c),
      { action: "extend", subject: `token:${id} ${extended.name}`.trim() },
      `until ${extended.expires}`,
    );
    return extended;
  });
  serve(app, API.recordJoinToken, async (c) => {
    const recorded = await joinTokens.record(await bodyOf(c, API.recordJoinToken));
    setAuditDetail(c, `join token ${recorded.id}`);
    const document = joinTokenDocument(recorded);
    await events.recordDone(
      admittedRequestOf(c),
      { action: "issue", subject: `token:${recorded.id}`, isIdempotent: true },
      `may join from ${recorded.networks.join(", ") || "any address"} until ${document.expires}`,
    );
    return document;
  });
}

/** Describes what a revocation did to other tokens, if anything. The credential `id` itself is the event's subject. */
function revocationDetail(id: string, revoked: readonly StoredToken[], kept: KeptTokens = []): string | undefined {
  const revokedText = revokedTokensText(revoked.filter((token) => `token:${token.id}` !== id));
  if (kept.length === 0) return revokedText;
  const keptText = `kept the tokens ${kept.map((token) => token.id).join(", ")}`;
  return revokedText === undefined ? keptText : `${revokedText}; ${keptText}`;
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

function tokenDocument({ id, name, right, origin }: StoredToken, { ids, endMs }: CheckedToken): TokenDocument {
  // `ids` starts with the token's own id, which is followed by those of its issuers.
  const creationFields = origin && { created: new Date(origin.at).toISOString(), by: origin.by, issuers: ids.slice(1) };
  return { id, name, ...parseScope(right), expires: new Date(endMs).toISOString(), ...creationFields };
}

function joinTokenDocument({ id, networks, createdMs, endMs, signers, problem }: ListedJoinToken): TokenDocument {
  const created = new Date(createdMs).toISOString();
  const expires = new Date(endMs).toISOString();
  return { id, name: "", right: "join", networks, created, expires, issuers: signers, problem };
}
