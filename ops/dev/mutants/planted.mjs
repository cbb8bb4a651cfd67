/**
 * Planted bugs in the store, and the complete list. Each replaces one text in one file, and names the test that must fail. The
 * list proves that the tests can fail.
 */
import { PLANTED_BAD_ITEMS } from "./planted-bad-items.mjs";
import { PLANTED_BUSY } from "./planted-busy.mjs";
import { PLANTED_CERTIFICATES } from "./planted-certificates.mjs";
import { PLANTED_CHECKPOINTS } from "./planted-checkpoints.mjs";
import { PLANTED_EVENTS } from "./planted-events.mjs";
import { PLANTED_ADMISSION } from "./planted-admission.mjs";
import { PLANTED_CLOCKS } from "./planted-clocks.mjs";
import { PLANTED_GUARANTEES } from "./planted-guarantees.mjs";
import { PLANTED_DEMOTIONS, PLANTED_FAILOVERS, PLANTED_HOSTS } from "./planted-hosts.mjs";
import { PLANTED_IN_CLUSTERS } from "./planted-in-clusters.mjs";
import { PLANTED_IN_OLD_COPIES } from "./planted-in-old-copies.mjs";
import { PLANTED_KEYS } from "./planted-keys.mjs";
import { PLANTED_MEMBERSHIP } from "./planted-membership.mjs";
import { PLANTED_MOVES } from "./planted-moves.mjs";
import { PLANTED_ROUTER } from "./planted-router.mjs";
import { PLANTED_SMALL_REGIONS } from "./planted-small-regions.mjs";
import { PLANTED_STATEMENTS } from "./planted-statements.mjs";
import { PLANTED_TIERS } from "./planted-tiers.mjs";
import { PLANTED_VIEW } from "./planted-view.mjs";
import { PLANTED_WORKERS } from "./planted-workers.mjs";
import { PLANTED_YEAR } from "./planted-year.mjs";

const STORE = "packages/database/src";
const FLEET = `${STORE}/proof/fleet.sized.cpu.slow.test.ts`;
const SMALL = `${STORE}/proof/small-scope.sized.cpu.slow.test.ts`;
const OWNERS = `${STORE}/owners/owners.sized.cpu.slow.test.ts`;
const SCHEMAS = `${STORE}/migration/schema-replication.test.ts`;

export const PLANTED = [
  ...PLANTED_BUSY,
  ...PLANTED_ROUTER,
  ...PLANTED_SMALL_REGIONS,
  ...PLANTED_TIERS,
  ...PLANTED_VIEW,
  ...PLANTED_WORKERS,
  ...PLANTED_HOSTS,
  ...PLANTED_DEMOTIONS,
  ...PLANTED_FAILOVERS,
  ...PLANTED_EVENTS,
  ...PLANTED_ADMISSION,
  ...PLANTED_CERTIFICATES,
  ...PLANTED_CLOCKS,
  ...PLANTED_KEYS,
  ...PLANTED_YEAR,
  ...PLANTED_STATEMENTS,
  ...PLANTED_BAD_ITEMS,
  ...PLANTED_CHECKPOINTS,
  {
    name: "memory keeps a holding although the commit failed",
    file: `${STORE}/sqlite/transactions.ts`,
    from: "for (const mirror of this.#mirrors) mirror.reload();",
    to: "this.#mirrors[1]?.reload();",
    test: `${STORE}/proof/faults.slow.test.ts`,
  },
  {
    name: "a failed store accepts writes",
    file: `${STORE}/sqlite/write-guard.ts`,
    from: "if (this.#failure !== undefined) throw this.#failure.error;",
    to: "",
    test: `${STORE}/sqlite/write-guard.test.ts`,
  },
  {
    name: "the digest ignores a delete",
    file: `${STORE}/write/version-writer.ts`,
    from: "newHash - oldHash",
    to: "existsNow ? newHash - oldHash : 0n",
    test: FLEET,
  },
  {
    name: "a delete leaves no tombstone",
    file: `${STORE}/apply/store-incoming-row.ts`,
    from: "table.putTombstone(keyBytes, clock, incoming.row.app);",
    to: "",
    test: SMALL,
  },
  {
    name: "a stale write overwrites a newer one",
    file: `${STORE}/apply/row-merger.ts`,
    from: "merged: wins ? this.#writer.write(incoming, local) : undefined",
    to: "merged: this.#writer.write(incoming, local)",
    test: SMALL,
  },
  {
    name: "base: of two writes with equal clocks, the last to arrive wins",
    file: "packages/base/src/stamp.ts",
    from: "if (a.origin !== b.origin) return a.origin < b.origin ? -1 : 1;",
    to: "if (a.origin !== b.origin) return 1;",
    test: SMALL,
  },
  {
    name: "base: the ownership epoch is ignored",
    file: "packages/base/src/stamp.ts",
    from: "if (a.epoch !== b.epoch) return a.epoch - b.epoch;",
    to: "",
    test: FLEET,
  },
  {
    name: "a quarantined change's savepoint is not rolled back",
    file: `${STORE}/sqlite/transactions.ts`,
    from: 'if (this.#db.inTransaction) this.#db.exec("ROLLBACK TO one; RELEASE one");',
    to: 'if (this.#db.inTransaction) this.#db.exec("RELEASE one");',
    test: `${STORE}/check/decoders.sized.test.ts`,
  },
  {
    name: "a quarantined change is not held",
    file: `${STORE}/apply/remote-applier.ts`,
    from: "origins.markHeld(change.origin, Ranges.of(change.version, change.version), change.hlc, db);",
    to: "if (refusal === undefined) origins.markHeld(change.origin, Ranges.of(change.version, change.version), change.hlc, db);",
    test: `${STORE}/check/decoders.sized.test.ts`,
  },
  {
    name: "duplicates are applied again",
    file: `${STORE}/apply/remote-applier.ts`,
    from: "if (holds(origins.holding(change.origin), change.version)) continue;",
    to: "",
    test: SMALL,
  },
  {
    name: "the clock starts from nothing after a restart",
    file: `${STORE}/load-context.ts`,
    from: "new HlcClock(origins.latestTimestamp())",
    to: "new HlcClock()",
    test: FLEET,
  },
  {
    name: "gaps are forgotten on disk",
    file: `${STORE}/log/origin-table.ts`,
    from: "statement.run(holding.head, holding.gaps.toString(), dependsOn, hlc, link?.version ?? null, chain, index);",
    to: 'statement.run(holding.head, "", dependsOn, hlc, link?.version ?? null, chain, index);',
    test: FLEET,
  },
  {
    name: "a REPLACE deletes a row without firing its trigger",
    file: `${STORE}/write/capture.ts`,
    from: 'db.pragma("recursive_triggers = ON");',
    to: "",
    test: `${STORE}/write/writes.test.ts`,
  },
  {
    name: "local commits are not synced",
    file: `${STORE}/sqlite/transactions.ts`,
    from: "this.#setDurability(durability);",
    to: 'this.#setDurability("NORMAL");',
    test: `${STORE}/proof/crash.sized.slow.test.ts`,
  },
  {
    name: "rows are committed before their holdings",
    file: `${STORE}/sqlite/transactions.ts`,
    from: "      for (const mirror of this.#mirrors) mirror.flush(this.#db);",
    to: '      this.#db.exec("COMMIT; BEGIN IMMEDIATE");\n      for (const mirror of this.#mirrors) mirror.flush(this.#db);',
    test: `${STORE}/sqlite/transactions.test.ts`,
  },
  {
    name: "owners: a worker may write another worker's row",
    file: `${STORE}/owners/write-rules.ts`,
    from: 'if (currentOwner !== undefined && row.isClaim !== true) throw notOwner(row, currentOwner, "is");',
    to: "",
    test: OWNERS,
  },
  {
    name: "owners: a new owner begins no epoch",
    file: `${STORE}/owners/write-rules.ts`,
    from: "epoch: lastWrite.epoch + 1, beginsEpoch: true",
    to: "epoch: lastWrite.epoch, beginsEpoch: true",
    test: OWNERS,
  },
  {
    name: "owners: the cut is not read back for peers",
    file: `${STORE}/log/log-reader.ts`,
    from: "return row && mark ? { ...row, ...mark } : row;",
    to: "return row;",
    test: `${STORE}/owners/ownership.test.ts`,
  },
  {
    name: "owners: a write after the hand-over is not reported as fenced",
    file: `${STORE}/owners/fenced-writes.ts`,
    from: "if (wasMissedByNextOwner(winner, loser)) return true;",
    to: "",
    test: OWNERS,
  },
  {
    name: "the digest still counts the old state of an updated row",
    file: `${STORE}/write/version-writer.ts`,
    from: "newHash - oldHash",
    to: "existsNow ? newHash : -oldHash",
    test: FLEET,
  },
  {
    name: "the digest leaves out rows of unknown tables",
    file: `${STORE}/apply/winner-writer.ts`,
    from: "const difference = newHash -",
    to: "const difference = localTable === undefined ? 0n : newHash -",
    test: SCHEMAS,
  },
  {
    name: "a local write loses the values of unknown columns",
    file: `${STORE}/write/version-writer.ts`,
    from: "rows.resetUnknownData(keyBytes, row.unknownColumns);",
    to: "rows.resetUnknownData(keyBytes);",
    test: SCHEMAS,
  },
  {
    name: "a local write resets hidden columns",
    file: `${STORE}/write/object-writes.ts`,
    from: "isHidden ? (current?.values[i] ?? defaultValue)",
    to: "isHidden ? defaultValue",
    test: `${STORE}/migration/destructive-schemas.test.ts`,
  },
  {
    name: "adopting a schema loses the values of a redefined column",
    file: `${STORE}/migration/move-data.ts`,
    from: "if (isSameValue(value, stored.defaultValue))",
    to: "if (value !== undefined)",
    test: SCHEMAS,
  },
  {
    name: "only the first part of a large transaction is logged",
    file: `${STORE}/log/log-entries.ts`,
    from: "start < keys.length; part++",
    to: "part < firstPart + 1; part++",
    test: `${STORE}/log/change-log.test.ts`,
  },
  {
    name: "a sweep drops living keys from the log",
    file: `${STORE}/log/log-sweep.ts`,
    from: "decodeKeys(bytes).filter((key) => this.#reader.isCurrent(origin, version, key));",
    to: "decodeKeys(bytes).filter((key, i) => i === 0 && this.#reader.isCurrent(origin, version, key));",
    test: `${STORE}/log/change-log.test.ts`,
  },
  {
    name: "a tombstone is forgotten although a quarantined change must lose to it",
    file: `${STORE}/log/quarantine.ts`,
    from: "return oldest < before ? oldest : before;",
    to: "return before;",
    test: `${STORE}/log/quarantine.test.ts`,
  },
  {
    name: "gossip: a tombstone is forgotten before every member has reported",
    file: "packages/gossip/src/report-round.ts",
    from: "replicas.every((replica) =>",
    to: "replicas.some((replica) =>",
    test: "packages/gossip/src/stability.test.ts",
  },
  {
    name: "gossip: a tombstone is forgotten while an older write may still arrive",
    file: "packages/gossip/src/stability.ts",
    from: "candidate !== undefined && coversHeads(heldByAll, candidate.heldByAny)",
    to: "candidate !== undefined",
    test: "packages/gossip/src/stability.test.ts",
  },
  {
    name: "rows of a snapshot replace the version's own entry in the log",
    file: `${STORE}/log/log-entries.ts`,
    from: "const part = Math.max(FIRST_EXTRA_PART, Number(LAST_PART.on(db).get(origin, version)) + 1);",
    to: "const part = 0;",
    test: "ops/sim/src/machine/store-suite.cpu.slow.test.ts",
  },
  {
    name: "a snapshot leaves out tombstones",
    file: `${STORE}/log/snapshot-cursor.ts`,
    from: "end: 3",
    to: "end: 2",
    test: "ops/sim/src/machine/store-suite.cpu.slow.test.ts",
  },
  {
    name: "an agent closes its database without a finished stage",
    file: "packages/replication/src/switch/switch.ts",
    from: '|| build?.state !== "ready" ||',
    to: "|| build === undefined ||",
    test: "ops/sim/src/explore/switch/switch.test.ts",
  },
  {
    name: "a blocked agent accepts writes after its peers have switched",
    file: "packages/replication/src/switch/switch.ts",
    from: "(hasPeerSwitched ? this.#nowMs : undefined)",
    to: "undefined",
    test: "ops/sim/src/explore/switch/switch.test.ts",
  },
  {
    name: "the writes of a blocked region are not reported",
    file: "packages/replication/src/switch/switch.ts",
    from: "|| (pending !== undefined && hasResumed(pending, this.#nowMs));",
    to: ";",
    test: "ops/sim/src/explore/switch/switch.test.ts",
  },
  {
    name: "an abandoned stage is never deleted",
    file: "packages/replication/src/switch/switch.ts",
    from: "if (isOver(state.build?.wantedMs, SWITCH_LIMITS.planMs)) this.#discard();",
    to: "",
    test: "ops/sim/src/explore/switch/switch.test.ts",
  },
  {
    name: "an agent whose store hangs never believes its peers",
    file: "packages/replication/src/switch/outlook.ts",
    from: "|| nowMs - asking.sinceMs >= SWITCH_LIMITS.pollMs;",
    to: ";",
    test: "ops/sim/src/explore/switch/switch.test.ts",
  },
  {
    name: "a failed reopening makes the peers think that they are left behind",
    file: "packages/replication/src/switch/peers.ts",
    from: ' || answer.progress === "starting"',
    to: "",
    test: "packages/replication/src/switch/hearsay.test.ts",
  },
  {
    name: "an overtaken agent goes back to an earlier generation's lists",
    file: "packages/replication/src/switch/switch.ts",
    from: "if (isOvertaken) {",
    to: "if (false) {",
    test: "packages/replication/src/switch/switch.test.ts",
  },
  {
    name: "one peer's word stops several agents",
    file: "packages/replication/src/switch/hearsay.ts",
    from: "witnesses.length > 1 ||",
    to: "witnesses.length > 0 ||",
    test: "packages/replication/src/switch/hearsay.test.ts",
  },
  {
    name: "peers without their store make an agent abandon a restore",
    file: "packages/replication/src/switch/peers.ts",
    from: "({ highestGeneration }) => highestGeneration > generation",
    to: "() => true",
    test: "packages/replication/src/switch/switch.test.ts",
  },
  ...PLANTED_IN_CLUSTERS,
  ...PLANTED_IN_OLD_COPIES,
  ...PLANTED_MEMBERSHIP,
  ...PLANTED_MOVES,
  ...PLANTED_GUARANTEES,
];
