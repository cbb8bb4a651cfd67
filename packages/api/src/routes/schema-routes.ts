/**
 * The API routes behind `patina schema`. They show the cluster's schema, and plan or apply a new one, which is written
 * as a replicated row and so reaches every agent. Removing a table or column from the schema only hides it; a separate
 * route erases the hidden data.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { bodyOf } from "../bodies/declared-body.ts";
import type { AgentPort, SchemaPlan } from "../ports.ts";
import { serve } from "../serve.ts";

export function addSchemaRoutes(app: Hono, agent: AgentPort): void {
  serve(app, API.getSchema, () => ({ ...agent.schema(), files: agent.schemaFiles() }));
  serve(app, API.applySchema, async (c) => {
    const { sql, ignore } = await bodyOf(c, API.applySchema);
    const { plan, version, write } = await agent.planSchema(sql, ignore);
    // There is no write if the schema is unchanged, and `plan=true` requests only a preview.
    const isApplied = write !== undefined && c.req.query("plan") !== "true";
    if (isApplied) {
      const outcome = await agent.write({ kind: "rows", rows: [write] }, admittedRequestOf(c));
      if (!outcome.ok)
        throw outcome.error.code === "version-mismatch"
          ? schemaConflictError(agent.cluster.name, version)
          : outcome.error;
      await agent.events.recordDone(
        admittedRequestOf(c),
        { action: "schema", subject: `version ${version}` },
        changesIn(plan),
      );
    }
    return { plan, version, applied: isApplied, ...schemaOf(agent) };
  });
  serve(app, API.dropHidden, async (c) => {
    const names = await bodyOf(c, API.dropHidden);
    const outcome = await agent.write({ kind: "rows", rows: [agent.planDrop(names)] }, admittedRequestOf(c));
    if (!outcome.ok) throw outcome.error;
    const version = agent.schema().history[0]?.version ?? 0;
    await agent.events.recordDone(
      admittedRequestOf(c),
      { action: "drop", subject: names.join(", ") },
      `version ${version}`,
    );
    return { plan: { adds: [], removes: names }, version, applied: true, ...schemaOf(agent) };
  });
}

/** Summarises a schema change for the event log. Removals come first, because a long text is truncated. */
export function changesIn({ adds, removes, discards }: SchemaPlan): string {
  return [...[...removes, ...discards].map((it) => `- ${it}`), ...adds.map((it) => `+ ${it}`)].join(", ");
}

function schemaOf(agent: AgentPort): { readonly hash: string; readonly node: string } {
  return { hash: agent.schema().hash, node: agent.nodeId };
}

function schemaConflictError(cluster: string, version: number): AppError {
  return new AppError(
    "schema-conflict",
    `another schema was applied as version ${version} while this one was planned`,
    {
      hint: `Nothing was changed. Look with \`patina schema show --region ${cluster}\`, update the file, and apply it again.`,
    },
  );
}
