/**
 * Declares the API routes for credentials. Operators use them to manage tokens and revocations, and to list the callers
 * that enforced access would reject. A new host presents a _join token_ to get its certificate from a _signer_, a
 * worker that issues certificates, and later renews the certificate there.
 *
 * In a declaration, `right` is the permission that the caller needs, `answer` is the schema of the response, and
 * `isRepeatable` says whether a retry is safe.
 */
import { APP_PATTERN, isNodeId } from "@patina/base";
import { isNetwork } from "@patina/endpoints";
import { z } from "zod";
import { oneOf } from "../parameters.ts";
import { LEVELS, RIGHTS } from "../rights.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { row, strings, time } from "../shapes/values.ts";

const CREDENTIAL_ID = /^(token:[0-9a-f]{16}|certificate:[0-9a-f]{1,40}|host:[^/\s]{1,63}\/[0-9a-f]{32})$/;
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
/** An operator's signature, with the certificate that verifies it. */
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
    .describe("Set for a token whose secret text the operator has generated, and never sends.");

const newToken = lazy(() => {
  const pattern = z.string().regex(APP_PATTERN, { error: "must be an app's name, or the start of names and a *" });
  return z
    .strictObject({
      name: z
        .string()
        .max(100)
        .default("")
        .describe("Who will use the token. The name appears in lists and in the log."),
      right: z.enum(LEVELS),
      apps: z
        .array(pattern)
        .min(1)
        .max(PATTERNS_MAX)
        .optional()
        .describe("Limits the token to these apps. Each is a name, or a prefix followed by *."),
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
    networks: strings()
      .optional()
      .describe("For a join token: the networks from which hosts may join. An empty list allows any address."),
    expires: time(),
    created: time().optional(),
    by: z.string().optional(),
    issuers: strings().optional().describe("The credentials whose revocation also revokes this token."),
    problem: z.string().optional().describe("Why agents reject the token. Only in the list of tokens."),
    fingerprint: z
      .string()
      .optional()
      .describe("What an operator signs to keep the token when its issuer is revoked. Only in the list of tokens."),
    token: z.string().optional().describe("The token's secret text. It is returned only when the token is created."),
  }),
);

const revoked = named("Revoked", () =>
  z.object({
    revoked: z.string(),
    tokens: z.array(token()).optional().describe("The tokens that were revoked with the credential."),
  }),
);

const hosts = lazy(() => z.object({ nodes: z.array(z.string().refine(isNodeId)) }));

/** What a signer gives a host: its certificate, the region's CA and gossip keys, and the URLs of the signers. */
const issuedFields = () => ({
  certificate: z.string(),
  ca: z.string(),
  keyring: z.string(),
  routers: z.string().describe("The CA certificates of the global tier."),
  signers: z.array(z.url({ protocol: /^https$/ })).min(1),
  checkpoint_key: z.string().optional().describe("The key file of a signed or encrypted checkpoint store."),
  dns_callers: z.string().optional().describe("The file of allowed DNS callers, if the fleet restricts them."),
});

export const accessRoutes = declare({
  listTokens: {
    at: "GET /v1/tokens",
    summary: "Lists the tokens that this cluster accepts, without their secrets.",
    right: "operate",
    answer: named("Tokens", () => z.object({ tokens: z.array(token()), join_tokens: z.array(token()).optional() })),
  },
  createToken: {
    at: "POST /v1/tokens",
    summary: "Creates a token. Only this response contains its secret text.",
    right: "operate",
    isRepeatable: false,
    body: newToken,
    status: 201,
    answer: token,
  },
  revokeToken: {
    at: "DELETE /v1/tokens/:id",
    summary:
      "Revokes a token at every agent, together with the tokens that it created. A second request gets status 404.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    query: { issued: oneOf("Keeps the tokens that this token created valid.", "keep") },
    answer: revoked,
  },
  extendToken: {
    at: "POST /v1/tokens/:id/extensions",
    summary: "Extends a token or a join token, without changing its text. A revoked token stays revoked.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() =>
      z.strictObject({
        expires_in_seconds: seconds().describe("The new lifetime, counted from now, or from `signed.at`."),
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
          .describe("The start of the SHA-256 hash of the public key of the CA that signed the token."),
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
    summary: "Permanently revokes a token, a client certificate or a host, together with the tokens that it created.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    body: lazy(() => {
      const error = "must be token:ID, certificate:SERIAL or host:CLUSTER/NODE";
      const signed = z.strictObject({ ...signatureFields(), at: unixMs(), expires_ms: unixMs() });
      const kept = z.strictObject({ id: tokenId(), signed: signed.optional().describe("For a signed token.") });
      return z.strictObject({
        id: z.string().regex(CREDENTIAL_ID, { error }),
        keep: z
          .array(kept)
          .max(KEPT_MAX)
          .optional()
          .describe("These tokens stay valid, and the caller becomes their issuer."),
      });
    }),
    answer: revoked,
  },
  listCallers: {
    at: "GET /v1/callers",
    summary: "Lists the callers that would be rejected if api.access were enforce.",
    right: "operate",
    answer: named("Callers", () => {
      const caller = z.object({
        from: z.string(),
        name: z.string().nullable().describe("Null without a valid credential."),
        right: z.enum([...RIGHTS, "public"]),
        problem: z.string(),
        route: z.string().describe("The route of the caller's last request."),
        requests: z.int(),
        last: time(),
      });
      return z.object({ callers: z.array(caller), left_out: z.int() });
    }),
  },
  exchangeRevokedHosts: {
    at: "POST /v1/revoked-hosts",
    summary: "Receives the hosts that a region has revoked, and returns those that the global tier has revoked.",
    right: "member",
    guestsAt: "global", // The global index servers accept this request from the members of any region.
    isRepeatable: true,
    body: hosts,
    answer: hosts,
  },
  enrol: {
    at: "POST /v1/enrolments",
    summary:
      "Issues a certificate and the region's keys to a host with a join token. Only signers serve this route, over HTTPS.",
    right: "public",
    isRepeatable: true,
    takes: "application/jose", // The media type of the request's body.
    answer: named("Enrolment", () => z.object({ ...issuedFields(), fleet: row() })),
  },
  renew: {
    at: "POST /v1/renewals",
    summary:
      "Returns the current keys to a host, and a new certificate if one is due. The host calls a signer over HTTPS with its certificate, which may have expired.",
    right: "public",
    isRepeatable: true,
    answer: named("Renewal", () => z.object(issuedFields())),
  },
});
