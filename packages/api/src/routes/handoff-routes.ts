/**
 * The API routes that change which worker owns a row. In a table with an owner column, only the owner may write a row.
 * A _handoff_ either gives the row to another worker (`to`), or claims it for this agent's worker. A row's `epoch`
 * counts its changes of owner.
 */
import { type Handoff, type SqlValue, valueToJson } from "@patina/base";
import { API, type Body, type GivenAnswer } from "@patina/contract";
import type { Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { validateBodyItems, INNER_LISTS } from "../bodies/declared-body.ts";
import { jsonBody } from "../bodies/json-body.ts";
import type { AgentPort, OwnersPort } from "../ports.ts";
import { toSqlValue } from "../bodies/statement.ts";
import { serve } from "../serve.ts";

type RequestedHandoff = Body<typeof API.handOff>[number];

export function addHandoffRoutes(app: Hono, agent: Pick<AgentPort, "origin" | "write">, owners: OwnersPort): void {
  serve(app, API.listHandoffs, () => conflictReport(owners));
  serve(app, API.handOff, async (c) => {
    const handoffs = validateBodyItems(API.handOff, await jsonBody(c, INNER_LISTS)).map(toHandoff);
    const outcome = await agent.write({ kind: "handoffs", handoffs }, admittedRequestOf(c));
    if (!outcome.ok) throw outcome.error;
    const rows = outcome.rows.map(({ table, key }) => {
      const { owner = null, epoch = null } = owners.ownership(table, key) ?? {};
      return { table, key: key.map(valueToJson), owner, epoch };
    });
    // `actor_id` identifies this agent's database, and `version` is the transaction's number there, if rows changed.
    return { rows, version: outcome.change?.version ?? null, actor_id: agent.origin };
  });
}

function toHandoff(it: RequestedHandoff): Handoff {
  return { table: it.table, key: toKey(it.key), to: "to" in it ? it.to : undefined };
}

/** A key is a list of values in key order, or an object by column name. Validation turns a single value into a list. */
function toKey(given: RequestedHandoff["key"]): readonly SqlValue[] | Record<string, SqlValue> {
  if (Array.isArray(given)) return given.map(toSqlValue);
  return Object.fromEntries(Object.entries(given).map(([column, it]) => [column, toSqlValue(it)]));
}

/**
 * Lists the rows that two workers have claimed (`doubtful`), and this agent's writes that lost to another owner
 * (`fenced`).
 */
function conflictReport(owners: OwnersPort): GivenAnswer<typeof API.listHandoffs> {
  const { doubtful, fenced } = owners.conflicts();
  return {
    worker: owners.worker,
    counts: { doubtful: doubtful.length, fenced: fenced.length },
    doubtful: doubtful.map(({ table, key, epoch, owner, other }) => {
      return { table, key: key.map(valueToJson), epoch, owner: owner ?? null, other: other ?? null };
    }),
    fenced: fenced.map(({ table, key, version, owner, epoch }) => {
      return { table, key: key.map(valueToJson), version, owner: owner ?? null, epoch };
    }),
  };
}
