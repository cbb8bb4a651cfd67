/**
 * Declares the API routes with which every agent reports its health and its cluster's members, and checks and repairs
 * its replica of the cluster's database.
 *
 * In a declaration, `right` is the permission that the caller needs, `answer` is the schema of the response, and
 * `isRepeatable` says whether a retry is safe.
 */
import { z } from "zod";
import { AFTER, text, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { reportedFinding } from "../shapes/health.ts";
import { cluster, counts, retried, row, stamp, strings } from "../shapes/values.ts";

export const QUARANTINE_PAGE = { usual: 100, max: 1000 } as const;

const member = named("Member", () =>
  z.object({
    nodeId: z.string(),
    // A member raises `boot` when it restarts, and `incarnation` to refute a claim that it is dead.
    boot: z.int(),
    incarnation: z.int(),
    state: z.enum(["alive", "suspect", "dead", "left"]),
    address: z.string().describe("The member's gossip address, as HOST:PORT."),
    meta: z.object({ api: z.string() }),
  }),
);

const bucketRow = () =>
  z.object({
    key: z.string().describe("The row's primary key. It is in base64, as is `state`."),
    state: z.string(),
    stamp: z
      .object({ epoch: z.int(), hlc: stamp(), origin: z.string(), version: z.int() })
      .nullable()
      .describe("The row's timestamp. Null if the row was written to the database file without Patina."),
    // Whether the row still matches its hash.
    is_sound: z.boolean(),
  });

export const clusterRoutes = declare({
  getDocument: { at: "GET /v1/openapi.json", summary: "This document.", right: "public", answer: row },
  getLiveness: {
    at: "GET /livez",
    summary: "Succeeds as long as the agent's process is running.",
    right: "public",
    answer: named("Liveness", () => z.object({ status: z.literal("ok"), cluster: z.string() })),
  },
  getReadiness: {
    at: "GET /readyz",
    summary:
      "Reports whether this agent is ready to serve clients. Callers with the read permission also get the reasons if it is not.",
    right: "public",
    answer: named("Readiness", () =>
      z.object({
        ready: z.boolean(),
        reasons: strings().optional(),
        unconfirmed: z.literal(true).optional().describe("Since the start, no peer has confirmed this agent's data."),
        warnings: strings()
          .optional()
          .describe("Problems that leave the agent ready, but that an operator has to correct."),
        problems: strings().optional().describe("Those of the warnings that make `patina status` fail."),
        findings: z.array(reportedFinding()).optional().describe("The warnings with their names and remedies."),
        version: z.string().optional().describe("The release that this agent runs."),
        restore: z
          .enum(["downloading", "waiting", "settling"])
          .optional()
          .describe("Set while this agent is switching to restored data. It may refuse writes meanwhile."),
        certificate_ended: z
          .string()
          .optional()
          .describe("When this agent's certificate expired. It is shown to all callers."),
        code: z
          .string()
          .optional()
          .describe("An error code. It is set together with `hint` if an operator has to act."),
        hint: z.string().optional(),
      }),
    ),
    // Status 503 comes with the normal body. Its field `ready` tells it from an error with the same status.
    knownBy: "ready",
    answers: { 503: "Not ready." },
  },
  getMetrics: { at: "GET /metrics", summary: "Prometheus metrics.", right: "discover", gives: "text/plain" },
  listMembers: {
    at: "GET /v1/members",
    summary: "Lists the cluster's members, as this agent sees them.",
    right: "read",
    guestsAt: "global", // Routers (the global index servers) also accept this request from the members of regions.
    answer: named("Members", () =>
      z.object({
        cluster: cluster(),
        self: member(),
        members: z.array(member()),
        unheard: z
          .array(z.object({ nodeId: z.string(), worker: z.string().nullable() }))
          .optional()
          .describe("Members that gossip does not know, and that the cluster still waits for."),
        evicted: strings().optional(),
        names: z
          .record(z.string(), z.string())
          .optional()
          .describe("At a router: the names of the routers that have one, by node id."),
      }),
    ),
  },
  getFleet: {
    at: "GET /v1/fleet",
    summary: "Returns the routers and the checkpoint store that this agent uses.",
    right: "read",
    answer: named("FleetSetup", () =>
      z.object({
        cluster: z.string(),
        role: z.enum(["regional", "global"]),
        global: strings(),
        standalone: z
          .boolean()
          .optional()
          .describe("True if this worker's region is the whole fleet, without routers."),
        checkpoints: z.string().nullable(),
        checkpoint_keys: strings().describe("The ids of the keys in this agent's key file for the checkpoint store."),
        // Release 0.7.0 refuses to move a cluster's store if an agent omits this field.
        can_move_alone: z
          .boolean()
          .optional()
          .describe("True if this agent can follow a move of only its cluster to another checkpoint store."),
        down: strings().describe("Members that are dead or have left, and have not been evicted."),
      }),
    ),
  },
  evictMember: {
    at: "POST /v1/members/:node/evict",
    summary: "Evicts a member that will not return.",
    right: "operate",
    isRepeatable: true,
    answer: named("Evicted", () => z.object({ evicted: z.string() })),
  },

  // Replicas are compared by digests, which are hashes of their rows. Each table is divided into buckets with their own
  // digests, so that a difference can be located, and repaired without copying the whole table.
  getDigest: {
    at: "GET /v1/digest",
    summary: "Summarizes this agent's data as digests.",
    right: "read",
    query: { buckets: text("Also returns the digests of this table's buckets.") },
    answer: named("Digest", () =>
      z.object({
        cluster: cluster(),
        node: z.string(),
        digest: z.string(),
        tables: z.record(z.string(), z.string()),
        // An origin is a database that makes writes. It numbers its transactions with consecutive versions.
        holdings: counts().describe("The latest version that this agent has from each origin."),
        gaps: z.int().describe("The number of versions that are known to be missing."),
        hlc: stamp(),
        quarantined: z.int(),
        buckets: z
          .record(z.string(), z.string())
          .optional()
          .describe("The digest of each non-empty bucket, by its number."),
      }),
    ),
  },
  listQuarantine: {
    at: "GET /v1/quarantine",
    summary: "Lists the changes that could not be applied, and why.",
    right: "read",
    query: {
      limit: whole(`The most changes to return. Default: ${QUARANTINE_PAGE.usual}.`, 1, QUARANTINE_PAGE.max),
      after: AFTER,
    },
    answer: named("QuarantinePage", () => {
      const about = { reason: z.string(), tables: strings(), bytes: z.int(), written_ms: z.number() };
      const change = z.object({ origin: z.string(), version: z.int(), ...about });
      return z.object({ changes: z.array(change), next: z.string().nullable() });
    }),
  },
  retryQuarantine: {
    at: "POST /v1/quarantine/retry",
    summary: "Retries the quarantined changes.",
    right: "operate",
    isRepeatable: true,
    answer: retried,
  },
  discardQuarantined: {
    at: "POST /v1/quarantine/discards",
    summary: "Discards a quarantined change, also for agents that fetch it from here.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() => z.strictObject({ origin: z.string().regex(/^[0-9a-f]{48}$/), version: z.int().min(1) })),
    hint: 'Send {"origin": "…", "version": 17}, as GET /v1/quarantine names it.',
    answer: named("Discarded", () => z.object({ discarded: z.boolean() })),
  },
  scrub: {
    at: "POST /v1/scrubs",
    summary: "Recomputes every digest from the tables, and lists the buckets whose rows do not match.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: named("Scrubbed", () => {
      const finding = z.object({ table: z.string(), bucket: z.int(), expected: z.string(), found: z.string() });
      return z.object({ findings: z.array(finding) });
    }),
  },
  getBucket: {
    at: "GET /v1/tables/:table/buckets/:bucket",
    summary: "Lists the rows in one bucket of the digest, for a peer's repair.",
    right: "member",
    answer: named("Bucket", () => z.object({ rows: z.array(bucketRow()) })),
  },
  repairBucket: {
    at: "POST /v1/repairs",
    summary: "Repairs a bucket from the other members.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() => z.strictObject({ table: z.string(), bucket: z.int().min(0).max(255) })),
    hint: 'Send {"table": "machines", "bucket": 17}, as `patina verify --scrub` names it.',
    answer: named("Repaired", () =>
      z.object({
        repaired: z.int().describe("Rows restored or removed."),
        unresolved: z.int().describe("Wrong rows that no peer could correct."),
        from: z.string().describe("The peer whose rows were used."),
        sound: z.boolean().describe("The bucket's rows now match its digest."),
      }),
    ),
  },
});
