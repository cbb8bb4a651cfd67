/**
 * Declares the API routes that manage a region's _workers_ (Consul's nodes) and the _machines_ (service instances) on
 * them. A worker is a name, so a host that is replaced and its successor can be the same worker. Its machines are
 * written by a _registrar_ (`patina register`) or by the user's own scheduler.
 *
 * In a declaration, `right` is the permission that the caller needs, `answer` is the schema of the response, and
 * `isRepeatable` says whether a retry is safe.
 */
import { HOST_STATES, type HostState } from "@patina/endpoints";
import { z } from "zod";
import { amount, flag, text } from "../parameters.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { MOVED_TABLE, moveState, moveStep } from "../shapes/move.ts";
import { exclusion } from "../shapes/placement.ts";
import { strings } from "../shapes/values.ts";

export const DRAIN_WAIT_MS_MAX = 20_000;
/** The lowest limit for automatic removal. A shorter one would remove a worker whose agent is merely restarting. */
const AWAY_SECONDS_MIN = 60;
const AWAY_SECONDS_MAX = 365 * 86_400;
const TEXT_MAX = 1000;
const FAILING_MAX = 100;
const PROBLEMS_MAX = 20;

/** The parts of the declaration that all drain routes share. */
const DRAINING = {
  isRepeatable: true,
  query: {
    wait_ms: amount(
      `Waits up to this long, at most ${DRAIN_WAIT_MS_MAX}, until the machines have left all endpoint lists.`,
    ),
  },
} as const;

/** The fields that say how far a drain has spread to other agents. */
const drainProgressFields = () => ({
  listing: strings().optional().describe("With `wait_ms`: agents that still list machines."),
  borrowed_drain: z
    .literal(true)
    .optional()
    .describe("Only for GET: this agent takes its endpoint lists from another agent, which has the drain."),
  unasked: strings().optional().describe("Agents that cannot be asked, each with the reason."),
  unconfirmed: z
    .literal(true)
    .optional()
    .describe("No router could be asked, so other regions may still list machines."),
  silent: z
    .object({ apis: strings(), path: z.string() })
    .optional()
    .describe(
      "Members that count as dead, and the path at which the client can ask them whether they know of the drain.",
    ),
});

const workerFields = () => ({
  region: z.string(),
  worker: z.string(),
  agent: z.enum(["running", "dead", "left", "unheard", "none"]),
  hosts: z
    .array(z.object({ node: z.string(), state: z.enum(Object.keys(HOST_STATES) as HostState[]) }))
    .optional()
    .describe("Every host that has had this name, as this agent sees it."),
  drained: z.boolean(),
  out: z
    .enum([...exclusion().options, "region-drained", "down"])
    .nullable()
    .describe("Why its machines get no traffic."),
  avoided: z
    .string()
    .optional()
    .describe("Why endpoint lists prefer the region's other machines: `suspected`, `late`, `returning` or `flapping`."),
  registrars: z
    .record(z.string(), z.enum(["running", "silent"]))
    .describe("The leases of its registrars and schedulers."),
  transfer: z.literal(true).optional().describe("Set while an operator is moving the worker to another region."),
});

const regionFields = () => ({
  region: z.string(),
  drained: z.boolean(),
  auto_remove_seconds: z.int().nullable().describe("Workers that stay away this long are removed."),
});

const workerState = named("Worker", () =>
  z.object({
    ...workerFields(),
    apps: strings().optional().describe("The worker's apps, if the request has `apps`."),
    ...drainProgressFields(),
  }),
);

const removedWorker = named("RemovedWorker", () => z.object({ ...workerFields(), evicted: z.int(), rows: z.int() }));

const regionState = named("Region", () =>
  z.object({
    ...regionFields(),
    cut_off: z
      .boolean()
      .optional()
      .describe("Only for GET: true if this agent is catching up, or reaches less than half of its region."),
    impaired: z
      .boolean()
      .optional()
      .describe("Only for GET: true if this agent is cut off, has a stale replica, or cannot write."),
    ...drainProgressFields(),
  }),
);

/** What a registrar sends when it renews its lease: the failed check of each machine by id, and its own problems. */
const registrarReport = lazy(() => {
  const shortText = z.string().max(TEXT_MAX);
  const isFew = (failing: object): boolean => Object.keys(failing).length <= FAILING_MAX;
  return z.object({
    failing: z.record(shortText, shortText).refine(isFew, `has more than ${FAILING_MAX} entries`).default({}),
    problems: z.array(shortText).max(PROBLEMS_MAX).default([]),
  });
});

const LEASE_QUERY = { worker: text("Rejects the request unless it has reached this worker's agent.") } as const;

const leased = named("Leased", () =>
  z.object({
    worker: z.string(),
    generation: z
      .number()
      .int()
      .optional()
      .describe(
        "After a renewal, the generation that the agent serves. If it changes, a restore may have reverted the lease's rows.",
      ),
  }),
);

export const workerRoutes = declare({
  listWorkers: {
    at: "GET /v1/workers",
    summary: "Lists the region's workers and the state of their agents.",
    right: "read",
    query: { details: flag("Adds each worker's drain, registrars and number of machines.") },
    answer: named("Workers", () => {
      const state = z.enum(["up", "dead", "left"]);
      const agent = z.object({ worker: z.string(), node: z.string(), api: z.string().nullable(), state });
      return z.object({
        ...z.object(regionFields()).partial({ drained: true, auto_remove_seconds: true }).shape,
        self: z.string().optional().describe("This agent's worker."),
        workers: z.array(agent).describe("One entry for each agent."),
        details: z
          .array(z.object({ ...workerFields(), machines: z.int() }))
          .optional()
          .describe("One entry for each name, also for workers without an agent."),
      });
    }),
  },
  getWorker: {
    at: "GET /v1/workers/:name",
    summary: "Shows whether a worker's machines get traffic.",
    right: "read",
    query: { apps: flag("Also lists the apps that have machines on the worker.") },
    answer: workerState,
  },
  drainWorker: {
    at: "POST /v1/workers/:name/drain",
    summary: "Takes a worker's machines out of all endpoint lists.",
    right: "operate",
    ...DRAINING,
    answer: workerState,
  },
  awaitTransfer: {
    at: "POST /v1/workers/:name/transfer",
    summary:
      "Keeps a worker's machines listed for an hour after its agent has stopped, so that it can join another region.",
    right: "operate",
    isRepeatable: true,
    answer: workerState,
  },
  resumeWorker: {
    at: "POST /v1/workers/:name/resume",
    summary: "Ends a worker's drain or removal.",
    right: "operate",
    isRepeatable: true,
    answer: workerState,
  },
  removeWorker: {
    at: "DELETE /v1/workers/:name",
    summary: "Evicts a stopped worker's agent, and deletes its rows.",
    right: "operate",
    isRepeatable: true,
    answer: removedWorker,
  },
  adoptMachines: {
    at: "POST /v1/workers/:name/former-hosts/adopt",
    summary: "Makes a worker's current host take over the machines of former hosts with its name.",
    right: "operate",
    isRepeatable: true,
    answer: workerState,
  },
  removeFormerHosts: {
    at: "DELETE /v1/workers/:name/former-hosts",
    summary: "Removes the stopped hosts that have a running worker's name, and deletes their rows.",
    right: "operate",
    isRepeatable: true,
    answer: removedWorker,
  },

  // These routes act on the host of the agent that receives the request.
  listNamesakeMachines: {
    at: "GET /v1/host/namesake-machines",
    summary: "Lists the machines that have this agent's worker's name, but came from another host.",
    right: "read",
    answer: named("NamesakeMachines", () => z.object({ ids: strings() })),
  },
  drainHost: {
    at: "POST /v1/host/drain",
    summary: "Drains this agent's worker for a shutdown.",
    right: "write",
    ...DRAINING,
    answer: workerState,
  },
  resumeHost: {
    at: "POST /v1/host/resume",
    summary: "Ends the drain of a shutdown. An operator's drain stays.",
    right: "write",
    isRepeatable: true,
    answer: workerState,
  },

  // These routes act on the whole region.
  getRegion: {
    at: "GET /v1/region",
    summary: "Shows whether the region is drained, and when it removes workers.",
    right: "read",
    answer: regionState,
  },
  drainRegion: {
    at: "POST /v1/region/drain",
    summary: "Takes the region's machines out of all endpoint lists.",
    right: "operate",
    ...DRAINING,
    answer: regionState,
  },
  resumeRegion: {
    at: "POST /v1/region/resume",
    summary: "Ends the region's drain.",
    right: "operate",
    isRepeatable: true,
    answer: regionState,
  },
  setAutoRemove: {
    at: "PUT /v1/region/auto-remove",
    summary: "Sets how long a worker may stay away before it is removed automatically. Null turns this off.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() => z.strictObject({ after_seconds: z.int().min(AWAY_SECONDS_MIN).max(AWAY_SECONDS_MAX).nullable() })),
    answer: regionState,
  },

  // A lease shows that the process that writes some machines' rows is running. If it expires, they become unhealthy.
  renewRegistrar: {
    at: "PUT /v1/registrars/:source",
    summary:
      "Takes or renews a lease for ten seconds. A scheduler chooses a name and sends `{}`, and its lease covers the ids `WORKER/NAME/…`. The names docker, file, consul and k8s:CLUSTER[:NAMESPACE] belong to `patina register`.",
    query: LEASE_QUERY,
    right: "write",
    worksDuringRestore: true,
    isRepeatable: true,
    body: registrarReport,
    answer: leased,
  },
  forgetRegistrar: {
    at: "DELETE /v1/registrars/:source",
    summary: "Releases a lease, without deleting rows.",
    query: {
      ...LEASE_QUERY,
      force: flag(
        "Also releases a scheduler's expired lease that still covers machines, which then count as healthy again.",
      ),
    },
    right: "write",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: leased,
  },
  reportUnreadableSource: {
    at: "PUT /v1/registrars/:source/failure",
    summary:
      "Reports that `patina register` cannot read a source, and for how long. The report lasts ten seconds or until the next renewal, and does not affect the lease.",
    right: "write",
    worksDuringRestore: true,
    isRepeatable: true,
    body: lazy(() => z.object({ error: z.string().min(1).max(TEXT_MAX), seconds: z.int().min(0) })),
    answer: leased,
  },
  listRegistrarSources: {
    at: "GET /v1/registrars",
    summary: "Lists the sources on which registrars have reported to this agent in the last ten seconds.",
    right: "read",
    answer: named("RegistrarSources", () => {
      const source = z.object({
        source: z.string(),
        error: z.string().optional().describe("Why the registrar cannot read the source."),
        age_seconds: z.int().describe("The time since the registrar's last report."),
      });
      return z.object({ sources: z.array(source) });
    }),
  },

  // `patina move` moves a machine in steps. Each region records the progress in a note beside the machine's row.
  getMove: {
    at: "GET /v1/moves/:id",
    summary: "Shows a machine's row and its last move between regions.",
    right: "read",
    query: { table: text(`The machine's table; default: ${MOVED_TABLE}.`) },
    answer: moveState,
  },
  stepMove: {
    at: "POST /v1/moves",
    summary: "Performs one step of a move, if the note and the row have not changed since they were read.",
    right: "write",
    isRepeatable: false,
    body: moveStep,
    hint: "Use `patina move MACHINE --to WORKER`.",
    answer: moveState,
  },
});
