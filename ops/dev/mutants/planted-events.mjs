/** Planted bugs that let a caller act without leaving an event, or take another app's name. */
const AUDIT = "ops/e2e/src/security/audit.slow.test.ts";

export const PLANTED_EVENTS = [
  {
    name: "history: an upgrade invents weight changes",
    file: "packages/features/src/history/journal.ts",
    from: "this.weights.areComplete ? WEIGHTS.usual : undefined",
    to: "WEIGHTS.usual as number | undefined",
    test: "packages/features/src/history/journal.test.ts",
  },
  {
    name: "events: an operation id switches the record of writes off",
    file: "packages/daemon/src/client-writes.ts",
    from: "const audited = outcome.ok ?",
    to: "const audited = outcome.ok && client.operation === undefined ?",
    test: AUDIT,
  },
  {
    name: "events: a reused operation id hides a second drain",
    file: "packages/daemon/src/events/event-record.ts",
    from: 'stored.end?.outcome !== "done" && ',
    to: "",
    test: AUDIT,
  },
  {
    name: "events: the transactions of one request are not added up",
    file: "packages/daemon/src/client-writes.ts",
    from: "requests.set(client, request);",
    to: "",
    test: AUDIT,
  },
  {
    name: "names: a restricted token takes the name of an app in another region",
    file: "regional/src/placement/taken-names.ts",
    from: "[...inFleet, ...inRegion]",
    to: "inRegion",
    test: AUDIT,
  },
];
