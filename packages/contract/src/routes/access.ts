/**
 * Declares the API routes for credentials. Operators use them to manage tokens and revocations, and to list the callers
 * that enforced access would reject. Hosts use them to enrol and to renew their certificates at a _signer_, a worker
 * that issues certificates. `route.ts` explains the fields of a declaration.
 */
import { APP_PATTERN, isNodeId } from "@patina/base";
import { CREDENTIAL_ID, isNetwork } from "@patina/security";
import { z } from "zod";
import { oneOf } from "../parameters.js";
import { LEVELS, RIGHTS } from "../rights.js";
import { declare } from "../route.js";
import { lazy, named } from "../schema.js";
import { NEWER, row, strings, time } from "../shapes/values.js";

const YEAR_SECONDS = 366 * 86_400;
const PATTERNS_MAX = 32;
const NETWORKS_MAX = 32;
/** The most tokens that can be kept valid when their issuer is revoked. */
const KEPT_MAX = 1000;
/** The latest time that a `Date` can represent. */
const TIME_MS_MAX = 8.64e15;

const tokenId = () => z.string().regex(/^[0-9a-f]{16}$/);
const seconds = () =>
  z
    .int()
    .positive()
    .max(10 * YEAR_SECONDS);
const signatureFields = () => ({ certificate: z.base64().max(4096), signature: z.base64().max(200) });
/**
 * A time in Unix milliseconds. It is limited to half of the range, so that adding a token's lifetime still gives a
 * valid date.
 */
const unixMs = () =>
  z
    .int()
    .positive()
    .max(TIME_MS_MAX / 2);

const signedToken = () =>
  z
    .strictObject({
      id: tokenId(),
      hash: z.string().regex(/^[0-9a-f]{64}$/),
      ...signatureFields(),
      at: z.int().positive().describe("Unix ms. The token expires `expires_in_seconds` later."),
    })
    .describe("For a token whose text the operator has made, and never sends.");

const newToken = lazy(() => {
  const pattern = z.string().regex(APP_PATTERN, { error: "must be an app's name, or the start of names and a *" });
  return z
    .strictObject({
      name: z.string().max(100).default("").describe("Who will use it, for lists and the log."),
      right: z.enum(LEVELS),
      apps: z.array(pattern).min(1).max(PATTERNS_MAX).optional().describe("Names, or the start of names and a *."),
      expires_in_seconds: seconds(),
      signed: signedToken().optional(),
    })
    .refine(({ right, apps }) => right !== "operate" || apps === undefined, {
      error: "an operator cannot be limited to apps: it could make itself another token",
    });
});

const token = named("Token", () =>
  z.object({
    id: z.string(),
    name: z.string(),
    right: z.string().describe("`join` for a join token."),
    apps: strings().optional(),
    networks: strings().optional().describe("Of a join token: its hosts must be in one of these, if it has any."),
    expires: time(),
    created: time().optional(),
    by: z.string().optional(),
    issuers: strings().optional().describe("The credentials whose revocation also ends it."),
    problem: z.string().optional().describe("In the list: why agents refuse it."),
    fingerprint: z.string().optional().describe("In the list: what an operator signs to keep it."),
    token: z.string().optional().describe("Only for its maker: the text to send."),
  }),
);

const revoked = named("Revoked", () =>
  z.object({
    revoked: z.string(),
    tokens: z.array(token()).optional().describe(`The tokens that ended with it. ${NEWER}`),
  }),
);

const hosts = lazy(() => z.object({ nodes: z.array(z.string().refine(isNodeId)) }));

const issuedFields = () => ({
  certificate: z.string(),
  ca: z.string(),
  keyring: z.string(),
  routers: z.string().describe("The authorities of the global tier."),
  signers: z.array(z.url({ protocol: /^https$/ })).min(1),
  checkpoint_key: z.string().optional().describe("The key file of a signed or encrypted checkpoint store."),
});

export const accessRoutes = declare({
  listTokens: {
    at: "GET /v1/tokens",
    summary: "Lists the tokens that this cluster accepts, without their secrets.",
    right: "operate",
    answer: named("Tokens", () =>
      z.object({ tokens: z.array(token()), join_tokens: z.array(token()).optional().describe(NEWER) }),
    ),
  },
  createToken: {
    at: "POST /v1/tokens",
    summary: "Makes a token. Only this answer has its text.",
    right: "operate",
    isRepeatable: false,
    body: newToken,
    status: 201,
    answer: token,
  },
  revokeToken: {
    at: "DELETE /v1/tokens/:id",
    summary: "Revokes a token at every agent, with the tokens that it made. A second request gets status 404.",
    right: "operate",
    isRepeatable: true,
    query: { issued: oneOf("The tokens that it made stay valid.", "keep") },
    answer: revoked,
  },
  extendToken: {
    at: "POST /v1/tokens/:id/extensions",
    summary: "Moves the end of a token or a join token, whose text stays the same. A revoked one stays revoked.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() =>
      z.strictObject({
        expires_in_seconds: seconds().describe("From now, or from `signed.at`."),
        signed: z
          .strictObject({ ...signatureFields(), at: unixMs() })
          .optional()
          .describe("Join tokens and signed tokens need an operator's signature."),
      }),
    ),
    answer: token,
  },
  recordJoinToken: {
    at: "POST /v1/join-tokens",
    summary: "Puts a join token into the list of tokens, without its secret.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() =>
      z.strictObject({
        id: tokenId(),
        expires_ms: unixMs(),
        networks: z.array(z.string().refine(isNetwork)).max(NETWORKS_MAX),
        authority: z
          .string()
          .regex(/^[0-9a-f]{32}$/)
          .describe("The start of the SHA-256 of the public key that has signed it."),
      }),
    ),
    answer: token,
  },
  listRevocations: {
    at: "GET /v1/revocations",
    summary: "Lists the revoked credentials.",
    right: "operate",
    answer: named("Revocations", () =>
      z.object({ revocations: z.array(z.object({ id: z.string(), by: z.string(), at: time() })) }),
    ),
  },
  revoke: {
    at: "POST /v1/revocations",
    summary: "Revokes a token, a client's certificate or a host for good, with the tokens that it made.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() => {
      const error = "must be token:ID, certificate:SERIAL or host:CLUSTER/NODE";
      const signed = z.strictObject({ ...signatureFields(), at: unixMs(), expires_ms: unixMs() });
      const kept = z.strictObject({ id: tokenId(), signed: signed.optional().describe("For a signed token.") });
      return z.strictObject({
        id: z.string().regex(CREDENTIAL_ID, { error }),
        keep: z.array(kept).max(KEPT_MAX).optional().describe("These tokens stay valid, and count as the caller's."),
      });
    }),
    answer: revoked,
  },
  listCallers: {
    at: "GET /v1/callers",
    summary: "Lists the callers that would be refused if api.access were enforce.",
    right: "operate",
    answer: named("Callers", () => {
      const caller = z.object({
        from: z.string(),
        name: z.string().nullable().describe("Null without a valid credential."),
        right: z.enum([...RIGHTS, "public"]),
        problem: z.string(),
        route: z.string().describe("Of its last request."),
        requests: z.int(),
        last: time(),
      });
      return z.object({ callers: z.array(caller), left_out: z.int() });
    }),
  },
  exchangeRevokedHosts: {
    at: "POST /v1/revoked-hosts",
    summary: "Takes the hosts that a region has revoked, and names those of the global tier.",
    right: "member",
    guestsAt: "global",
    isRepeatable: true,
    body: hosts,
    answer: hosts,
  },
  enrol: {
    at: "POST /v1/enrolments",
    summary: "At a signer, over HTTPS: gives a certificate and the region's keys to a host with a join token.",
    right: "public",
    isRepeatable: true,
    takes: "application/jose",
    answer: named("Enrolment", () => z.object({ ...issuedFields(), fleet: row() })),
  },
  renew: {
    at: "POST /v1/renewals",
    summary:
      "At a signer, over HTTPS with a host's certificate: gives it the present keys, and a new certificate when due. That one may have expired.",
    right: "public",
    isRepeatable: true,
    answer: named("Renewal", () => z.object(issuedFields())),
  },
});
