/**
 * Everything that an agent can find wrong while it stays ready. `patina status`, the web page and the alerts all take the severity from here.
 *
 *   problem   traffic or data is affected: `status` fails, the page is red, and an alert pages
 *   warning   it will matter at the next restart or accident: the alert is a ticket
 *   note      an operator's own doing, which is easy to forget: no alert
 */
export type Severity = "problem" | "warning" | "note";

/** The names are labels of metrics, so they stay. */
export const FINDINGS = {
  "shared-address": "problem",
  "unwritable-disk": "problem",
  "silent-seeds": "warning",
  "divided-region": "problem",
  "separate-store": "problem",
  "foreign-store": "problem",
  "unreadable-store": "problem",
  "failing-checkpoints": "problem",
  "unrestorable-backup": "problem",
  "former-store": "warning",
  "ignored-proxy": "warning",
  "unusable-api": "warning",
  "unpublishable-apps": "problem",
  "schema-without-apps": "problem",
  "unfinished-moves": "problem",
  "partial-catalog": "problem",
  "oversized-apps": "problem",
  "stalled-replication": "problem",
  "blocked-datagrams": "problem",
  "overdue-changes": "problem",
  "quarantined-changes": "problem",
  "quarantined-rows": "problem",
  "salvaged-rows": "problem",
  "rolled-back-rows": "note",
  "unusable-authorities": "problem",
  "unusable-switches": "problem",
  "open-api": "warning",
  "open-listener": "warning",
  "unpublished-tables": "warning",
  "schema-file": "warning",
  "expiring-certificate": "problem",
  "expiring-authority": "warning",
  "expiring-tokens": "warning",
  "expiring-clients": "warning",
  "failing-renewal": "warning",
  "unreachable-routers": "problem",
  "lost-region": "problem",
  "silent-registrar": "problem",
  "registrar-problems": "warning",
  "failing-apps": "warning",
  "removed-worker": "problem",
  "renamed-worker": "problem",
  "duplicate-worker": "problem",
  "waiting-machines": "problem",
  "inherited-drain": "problem",
  "dropped-rows": "problem",
  "unfinished-shutdown": "problem",
  "hidden-machines": "problem",
  "abandoned-rows": "warning",
  "wrong-clock": "problem",
  "future-stamps": "problem",
  "shut-out": "problem",
  "unconfirmed-clock": "warning",
  "overloaded-host": "warning",
  drained: "note",
} as const satisfies Record<string, Severity>;

export type SetupFault = keyof typeof FINDINGS;
