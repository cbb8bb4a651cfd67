/** Planted bugs in removals of workers, in the names of hosts, and in the health of their containers. */
const STORE = "packages/database/src";
const RULES = `${STORE}/workers/dropped-rows.test.ts`;
const HISTORIES = "ops/sim/src/explore/removals/removals.sized.test.ts";
const CONTAINERS = "packages/registrar/src/containers";
const ABSENCES = "packages/endpoints/src/absences.test.ts";

export const PLANTED_WORKERS = [
  {
    name: "workers: a container that never served counts as crashed",
    file: `${CONTAINERS}/successors.ts`,
    from: " || !counts(life)) return false;",
    to: ") return false;",
    test: `${CONTAINERS}/container-model.test.ts`,
  },
  {
    name: "workers: a container's stop signal outlasts its run",
    file: `${CONTAINERS}/runs.ts`,
    from: "msOf(State.StartedAt) <= atMs && ",
    to: "",
    test: `${CONTAINERS}/random-histories.test.ts`,
  },
  {
    name: "workers: a restarted container keeps its passing check",
    file: "packages/registrar/src/checks/health.ts",
    from: "existing?.run === target.run && ",
    to: "",
    test: "packages/registrar/src/checks/health.test.ts",
  },
  {
    name: "workers: an automatic removal claims the rows",
    file: `${STORE}/workers/worker-rows.ts`,
    from: "asOwner: true",
    to: "claim: true",
    test: RULES,
  },
  {
    name: "workers: the owner obeys a drop",
    file: `${STORE}/apply/own-row-copies.ts`,
    from: "parts.owners.self.worker",
    to: '""',
    test: HISTORIES,
  },
  {
    name: "workers: a merge takes the owner's rows",
    file: `${STORE}/merge/row-sweep.ts`,
    from: "owners.self.worker",
    to: '""',
    test: HISTORIES,
  },
  {
    name: "workers: a rescue brings back rows that no guess has dropped",
    file: "packages/database/src/workers/deleted-by-removal.ts",
    from: "removal.hashes.has(keyHash)",
    to: "true",
    test: HISTORIES,
  },
  {
    name: "workers: an old drop explains a user's later deletion",
    file: "packages/database/src/workers/deleted-by-removal.ts",
    from: "removal.hlc === tombstone.hlc",
    to: "true",
    test: RULES,
  },
  {
    name: "workers: tombstones that stay for ever take the others' room",
    file: `${STORE}/log/tombstone-collector.ts`,
    from: "this.#quota.countPermanent()",
    to: "this.#quota.countNeeded()",
    test: RULES,
  },
  {
    name: "workers: an isolated half removes the other half",
    file: "packages/endpoints/src/absences.ts",
    from: "ABSENCE_MS.withoutDeparture && isUndivided() === true",
    to: "ABSENCE_MS.withoutDeparture",
    test: ABSENCES,
  },
  {
    name: "workers: half of a standalone fleet removes the other half",
    file: "regional/src/routers/region-finder.ts",
    from: "systemNow().monotonicMs) : undefined;",
    to: "systemNow().monotonicMs) : true;",
    test: "ops/e2e/src/workers/standalone-removal.proof.test.ts",
    complaint: /removed/,
  },
  {
    name: "workers: a stale router decides that a region is silent",
    file: "packages/operator/src/heartbeats.ts",
    from: "b.ageMs - a.ageMs",
    to: "a.ageMs - b.ageMs",
    test: "ops/cli/src/commands/faulty-agents.slow.test.ts",
  },
  {
    name: "workers: time without a witness counts",
    file: "packages/endpoints/src/absences.ts",
    from: "previous.beganMs : sinceMs",
    to: "previous.beganMs : 0",
    test: ABSENCES,
  },
  {
    name: "workers: the newest host has the name",
    file: "packages/endpoints/src/worker-hosts.ts",
    from: "namedMs(a) - namedMs(b)",
    to: "namedMs(b) - namedMs(a)",
    test: ABSENCES,
  },
];
