/**
 * Creates an agent's logger, and logs the membership and replication events that matter to an operator, as one JSON
 * line each. Routine events are only counted in the metrics.
 */
import type { AgentEvent } from "@patina/replication";
import { valueToJson } from "@patina/base";
import { type Logger, pino } from "pino";
import { writeLogLine } from "./log-output.ts";

export type { Logger } from "pino";

export function createLogger(level: string, name: string): Logger {
  return pino({ level, base: { name } }, { write: writeLogLine });
}

/** The message for each reason why a database takes a new origin id, under which it numbers its future writes. */
const RENEWED = {
  "old-copy":
    "this database is an old copy: new versions use a new id, and the missing ones come from the other members or a restore",
  moved:
    "this database last ran at another address or in another directory: new versions use a new id, in case it is a copy",
  unconfirmed:
    "a member, or the object store for a region with one host, has not confirmed that this is the node's latest database: new versions use a new id",
  forked:
    "another copy of this database has used the same version numbers: new versions use a new id, and the members merge their rows",
  evicted: "the other members had evicted this agent: it rejoins under a new id, and keeps its rows",
} as const;

/** The message of each event. */
const MESSAGES = {
  forked: "two databases issued different changes under the same origin and version",
  divergence: "this agent and a peer have the same versions but different rows",
  agreed: "this agent and the peer have the same rows again",
  "clock-ahead": "a member's clock is far ahead: its changes are held back",
  doubled:
    "another agent, started later, runs with this node's id, and the members accept only that one. Find out which of the two is the copy, and stop it: ops/runbooks/copied-node.md",
  restituted: "recovered the changes of lost nodes from the remaining members",
  "rows-missing": "this database lacks rows that it committed, so peers may not copy it. Run `patina verify --repair`",
  outlived:
    "this agent stops, because the cluster has seen a later start of this node, now gone. Start it again, and check for a copied disk or a clock that was set back",
  "store-failed": "the database cannot take writes",
  fitness: "a member is slow or unstable: others relay changes in its place",
  "over-budget": "this agent writes more than 4 MiB/s: other members fetch the changes a little later",
  quarantined: "a change could not be applied and was quarantined",
} as const;

export function logEvent(log: Logger, event: AgentEvent): void {
  switch (event.kind) {
    case "member": {
      const { nodeId, address, state, boot, incarnation } = event.member;
      log.info({ nodeId, address, boot, incarnation, from: event.previous ?? "unknown" }, `member is ${state}`);
      return;
    }
    case "quarantined": {
      const { origin, version } = event.change;
      log.warn({ origin, version, reason: event.reason }, MESSAGES.quarantined);
      return;
    }
    case "fenced":
    case "doubtful":
      return logOwnerConflict(log, event);
    case "forked":
      return log.error({ origin: event.origin, version: event.version }, MESSAGES.forked);
    case "divergence":
      return log.error({ peer: event.peer, ours: event.ours, theirs: event.theirs }, MESSAGES.divergence);
    case "agreed":
      if (event.isAgain) log.info({ peer: event.peer }, MESSAGES.agreed);
      return;
    case "clock-ahead":
      return log.error({ origin: event.origin, aheadMs: event.aheadMs }, MESSAGES["clock-ahead"]);
    case "rows-missing":
      return log.error({ peer: event.peer }, MESSAGES["rows-missing"]);
    case "renewed":
      log.warn({ origin: event.origin }, RENEWED[event.reason]);
      return;
    case "outlived":
      log.fatal({ boot: event.boot }, MESSAGES.outlived);
      return;
    case "doubled":
      return log.error(event, MESSAGES.doubled);
    case "store-failed":
      log.fatal({ err: event.error }, MESSAGES["store-failed"]);
      return;
    case "fitness":
      if (!event.isFit) log.warn({ node: event.node }, MESSAGES.fitness);
      return;
    case "over-budget":
      if (event.isOver) log.warn(MESSAGES["over-budget"]);
      return;
    case "merge":
      return log.info(
        { peer: event.peer, reason: event.reason, removed: event.removed },
        `catching up by snapshot: ${event.state}`,
      );
    case "restituted":
      return log.info({ origins: event.origins, from: event.from }, MESSAGES.restituted);
    case "freshness":
      return logFreshness(log, event);
    case "peer-lagging":
    case "silence":
    case "refused":
      log.debug(event, event.kind);
      return;
    case "changed":
    case "synced":
  }
}

/** Logs a row that two owners wrote. */
function logOwnerConflict(log: Logger, event: Extract<AgentEvent, { kind: "fenced" | "doubtful" }>): void {
  const { kind: _kind, key, ...rest } = event;
  const row = { ...rest, key: key.map(valueToJson) };
  // `doubtful` means concurrent claims. `fenced` means that a previous owner's write lost to the new owner's.
  if (event.kind === "doubtful") log.warn(row, "two workers claimed the same row at the same time");
  else if (event.isOurs)
    log.warn(
      row,
      "another agent has overwritten or deleted an accepted write. If the row has a new owner, stop this worker's workload for it",
    );
  else log.debug(row, "ignored a late write of a row's previous owner");
}

function logFreshness(log: Logger, { freshness, before }: Extract<AgentEvent, { kind: "freshness" }>): void {
  const [isStale, wasStale] = [freshness.staleSinceMs !== undefined, before.staleSinceMs !== undefined];
  if (isStale && !wasStale)
    log.info(
      { late: freshness.late.size },
      "this replica may be missing changes, so its responses report a growing age",
    );
  if (wasStale && !isStale) log.info("this replica is current again");
}
